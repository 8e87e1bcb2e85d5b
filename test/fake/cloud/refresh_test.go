package cloud_test

import (
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"rekindle/test/fake/cloud"
)

// hear completes all pending lifecycle actions.
func (r *region) hear(t *testing.T) {
	t.Helper()
	for _, m := range r.Group("masters").Members {
		hook := map[string]string{"Pending:Wait": "up", "Terminating:Wait": "down", "Warmed:Pending:Wait": "up"}[m.State]
		if hook == "" {
			continue
		}
		_, err := r.autoscaling().CompleteLifecycleAction(t.Context(), &autoscaling.CompleteLifecycleActionInput{
			AutoScalingGroupName: aws.String("masters"), LifecycleHookName: &hook, InstanceId: &m.InstanceID,
			LifecycleActionResult: aws.String("CONTINUE"),
		})
		check(t, err)
	}
}

var refreshHooks = []cloud.Hook{
	{Name: "up", Transition: cloud.Launching}, {Name: "down", Transition: cloud.Terminating},
}

// TestRefresh checks that a third of the group is replaced at a time, and that each batch waits for the previous one's warmup.
func TestRefresh(t *testing.T) {
	r := newRegion(t, cloud.Options{})
	check(t, r.CreateGroup(cloud.GroupSpec{Name: "masters", Desired: 6, Hooks: refreshHooks}))
	r.hear(t)
	before := r.Instances()
	check(t, r.Refresh("masters", cloud.Refresh{MinHealthy: 66, Warmup: time.Minute}))
	wantRefusal(t, r.Refresh("masters", cloud.Refresh{}), "InstanceRefreshInProgress")
	for range 3 {
		wantStates(t, r, "Terminating:Wait", "Terminating:Wait", "InService", "InService", "InService", "InService",
			"Pending:Wait", "Pending:Wait")
		r.hear(t)
		r.clock.advance(59 * time.Second)
		wantStates(t, r, "InService", "InService", "InService", "InService", "InService", "InService")
		r.clock.advance(time.Second)
	}
	equal(t, "refreshing", r.Group("masters").Refreshing, false)
	for _, i := range before {
		equal(t, i.ID, i.State(), "terminated")
	}
}

// TestRefreshLaunchesFirst checks that with MaxHealthy above 100, an old member stays until its replacement is in service.
func TestRefreshLaunchesFirst(t *testing.T) {
	r := newRegion(t, cloud.Options{})
	check(t, r.CreateGroup(cloud.GroupSpec{Name: "masters", Desired: 3, Hooks: refreshHooks}))
	r.hear(t)
	before := r.Instances()
	check(t, r.Refresh("masters", cloud.Refresh{MinHealthy: 100, MaxHealthy: 134}))
	for rounds := 0; r.Group("masters").Refreshing && rounds < 10; rounds++ {
		serving := 0
		for _, state := range r.states("masters") {
			if state == "InService" {
				serving++
			}
		}
		equal(t, "in service", serving, 3)
		r.hear(t)
	}
	wantStates(t, r, "InService", "InService", "InService")
	for _, i := range before {
		equal(t, i.ID, i.State(), "terminated")
	}
}
