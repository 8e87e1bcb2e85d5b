package machine

import (
	"testing"

	"rekindle/agent/node"
	"rekindle/agent/node/nodetest"
	"rekindle/agent/plan"
	"rekindle/internal/latest"
)

// A resync works on a copy, so one that fails leaves the background loops their plan.
func TestACopyLeavesTheCurrentNodeAlone(t *testing.T) {
	a := &Applier{Services: &Services{Current: new(node.Latest)}, Network: latest.New[*plan.Network]()}
	a.makeCurrent(nodetest.Planned(t, "minion", ""))

	n := a.Services.Latest().Copy()
	n.Want, n.Facts.Instance.ID, n.Config.Network.Mode = nil, "", "none"
	if now := a.Services.Latest(); now.Want == nil || now.Facts.Instance.ID == "" || now.Config.Network.Mode != "overlay" {
		t.Errorf("the loops now have the plan %p, the instance %q and the mode %s", now.Want, now.Facts.Instance.ID, now.Config.Network.Mode)
	}
}
