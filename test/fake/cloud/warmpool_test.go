package cloud_test

import (
	"testing"

	"rekindle/test/fake/cloud"
)

// TestWarmPool checks that a pooled instance runs the launch hook, stops, and runs the hook again when the group needs it.
func TestWarmPool(t *testing.T) {
	r := newRegion(t, cloud.Options{})
	check(t, r.CreateGroup(cloud.GroupSpec{Name: "masters", Desired: 1, WarmPool: 1, Hooks: refreshHooks}))
	wantStates(t, r, "Pending:Wait", "Warmed:Pending:Wait")
	pooled := r.Instances()[1]
	target := func() string { return metadata(t, r.imds(t, pooled.ID), "autoscaling/target-lifecycle-state") }
	equal(t, "target", target(), "Warmed:Stopped")
	r.hear(t)
	wantStates(t, r, "InService", "Warmed:Stopped")
	equal(t, "prepared", pooled.State(), "stopped")

	check(t, r.SetDesired("masters", 2))
	wantStates(t, r, "InService", "Pending:Wait", "Warmed:Pending:Wait")
	equal(t, "taken", pooled.State(), "running")
	equal(t, "target", target(), "InService")
	r.hear(t)
	wantStates(t, r, "InService", "InService", "Warmed:Stopped")

	r.Terminate(r.Group("masters").Members[2].InstanceID)
	wantStates(t, r, "InService", "InService", "Warmed:Pending:Wait")
	r.DeleteGroup("masters")
	for _, i := range r.Instances() {
		equal(t, i.ID, i.State(), "terminated")
	}
}
