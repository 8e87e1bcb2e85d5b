package cloud_test

import (
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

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

// lastRefresh returns the newest refresh of the masters, as the SDK reads it.
func (r *region) lastRefresh(t *testing.T) types.InstanceRefresh {
	t.Helper()
	out, err := r.autoscaling().DescribeInstanceRefreshes(t.Context(),
		&autoscaling.DescribeInstanceRefreshesInput{AutoScalingGroupName: aws.String("masters")})
	check(t, err)
	return out.InstanceRefreshes[0]
}

func TestARefreshWithABadImageFailsAndLeavesItsTemplate(t *testing.T) {
	r := newRegion(t, cloud.Options{})
	hooks := []cloud.Hook{{Name: "up", Transition: cloud.Launching, Heartbeat: 10 * time.Minute}}
	check(t, r.CreateGroup(cloud.GroupSpec{Name: "masters", Desired: 1, Hooks: hooks}))
	r.hear(t)
	r.SetTemplate("masters", cloud.InstanceSpec{ImageID: "ami-bad"})
	check(t, r.Refresh("masters", cloud.Refresh{MinHealthy: 100, MaxHealthy: 100}))
	wantStates(t, r, "InService", "Pending:Wait")

	for range 59 {
		r.clock.advance(time.Minute)
		equal(t, "status", r.lastRefresh(t).Status, cloud.InProgress)
	}
	for range 15 { // the last launch times out first
		r.clock.advance(time.Minute)
		r.Tick()
	}
	equal(t, "status", r.lastRefresh(t).Status, cloud.Failed)
	wantStates(t, r, "InService")
	equal(t, "the template's image", r.Group("masters").Template.ImageID, "ami-bad")
}

func TestACancelledRefreshStartsAgainWithoutTheMatchingMembers(t *testing.T) {
	r := newRegion(t, cloud.Options{})
	check(t, r.CreateGroup(cloud.GroupSpec{Name: "masters", Desired: 3}))
	r.SetTemplate("masters", cloud.InstanceSpec{ImageID: "ami-new"})
	how := cloud.Refresh{MinHealthy: 66, Warmup: time.Minute, SkipMatching: true}
	check(t, r.Refresh("masters", how))
	r.CancelRefresh("masters")
	r.clock.advance(10 * time.Minute)
	equal(t, "status", r.lastRefresh(t).Status, cloud.Cancelled)
	equal(t, "instances so far", len(r.Instances()), 4)

	check(t, r.Refresh("masters", how))
	for i := 0; i < 10 && r.Group("masters").Refreshing; i++ {
		r.clock.advance(time.Minute)
	}
	equal(t, "status", r.lastRefresh(t).Status, cloud.Successful)
	equal(t, "instances in all", len(r.Instances()), 6)
}

func TestARefreshPausesAtItsCheckpoints(t *testing.T) {
	r := newRegion(t, cloud.Options{})
	check(t, r.CreateGroup(cloud.GroupSpec{Name: "masters", Desired: 6}))
	check(t, r.Refresh("masters", cloud.Refresh{MinHealthy: 100, MaxHealthy: 110, Checkpoints: []int{10, 100}, CheckpointDelay: 2 * time.Hour}))
	for range 100 {
		r.clock.advance(time.Minute)
		r.Tick()
	}
	equal(t, "instances to update", aws.ToInt32(r.lastRefresh(t).InstancesToUpdate), 5)

	for range 50 {
		r.clock.advance(time.Minute)
		r.Tick()
	}
	equal(t, "status", r.lastRefresh(t).Status, cloud.Successful)
}

func TestRebalancingObeysTheMaintenancePolicy(t *testing.T) {
	for policy, want := range map[*cloud.Maintenance][]string{
		nil: {"InService", "InService", "Pending:Wait"},
		{MinHealthyPercentage: 50, MaxHealthyPercentage: 100}: {"Terminating:Wait", "InService", "Pending:Wait"},
	} {
		r := newRegion(t, cloud.Options{})
		a, b := r.Subnets()[0].ID, r.Subnets()[1].ID
		check(t, r.CreateGroup(cloud.GroupSpec{Name: "masters", Desired: 2, Hooks: refreshHooks, Subnets: []string{a}, Maintenance: policy}))
		r.hear(t)
		r.SetSubnets("masters", a, b)
		wantStates(t, r, want...)

		r.hear(t)
		r.hear(t)
		wantStates(t, r, "InService", "InService")
		if members := r.Group("masters").Members; members[0].Zone == members[1].Zone {
			t.Errorf("got %v, want two zones", members)
		}
	}
}
