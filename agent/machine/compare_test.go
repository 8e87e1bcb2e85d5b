package machine

import (
	"testing"

	"rekindle/agent/node/nodetest"
)

// A minion's plan keeps the old version until the masters have the new one. The publication is not taken meanwhile.
func TestADeferredVersionIsAChange(t *testing.T) {
	was, next := nodetest.Planned(t, "minion", ""), nodetest.Planned(t, "minion", "kubernetes: {version: 1.37.3}")
	next.Want = was.Want
	if SamePlan(was, next) {
		t.Error("the node would take the publication at once, and change its kubelet later without a trial")
	}
}
