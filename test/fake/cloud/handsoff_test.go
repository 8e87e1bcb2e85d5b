package cloud_test

import (
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"rekindle/test/fake/cloud"
)

var bothHooks = []cloud.Hook{{Name: "up", Transition: cloud.Launching}, {Name: "down", Transition: cloud.Terminating}}

// servingMaster creates a group of one, and returns its member once that is in service.
func servingMaster(t *testing.T, r *region, spec cloud.GroupSpec) (id string) {
	t.Helper()
	spec.Name, spec.Desired, spec.Hooks = "masters", 1, bothHooks
	check(t, r.CreateGroup(spec))
	id = r.Instances()[0].ID
	r.completeHook(t, id, "up", "CONTINUE")
	return id
}

func (r *region) completeHook(t *testing.T, id, hook, result string) {
	t.Helper()
	_, err := r.autoscaling().CompleteLifecycleAction(t.Context(), &autoscaling.CompleteLifecycleActionInput{
		AutoScalingGroupName: new("masters"), InstanceId: &id, LifecycleHookName: &hook, LifecycleActionResult: &result})
	check(t, err)
}

func TestStandbyHasNoHealthChecksAndNoHooks(t *testing.T) {
	r := newRegion(t, cloud.Options{})
	id := servingMaster(t, r, cloud.GroupSpec{})
	_, err := r.autoscaling().EnterStandby(t.Context(), &autoscaling.EnterStandbyInput{
		AutoScalingGroupName: new("masters"), InstanceIds: []string{id}, ShouldDecrementDesiredCapacity: new(true)})
	check(t, err)

	check(t, r.Stop(id))
	r.clock.advance(never)
	wantStates(t, r, "Standby")

	check(t, r.Start(id))
	_, err = r.autoscaling().ExitStandby(t.Context(), &autoscaling.ExitStandbyInput{AutoScalingGroupName: new("masters"), InstanceIds: []string{id}})
	check(t, err)
	wantStates(t, r, "InService")
}

func TestWhenAnUnhealthyMemberEnds(t *testing.T) {
	endsFirst := &cloud.Maintenance{MaxHealthyPercentage: 100}
	for name, c := range map[string]struct {
		launchFirst bool
		policy      *cloud.Maintenance
		suspended   []string
		want        []string
	}{
		"by default":               {want: []string{"Terminating:Wait", "Pending:Wait"}},
		"the account's setting":    {launchFirst: true, want: []string{"InService", "Pending:Wait"}},
		"a policy that ends first": {launchFirst: true, policy: endsFirst, want: []string{"Terminating:Wait", "Pending:Wait"}},
		"Terminate is suspended":   {suspended: []string{"Terminate"}, want: []string{"InService"}},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRegion(t, cloud.Options{})
			r.LaunchBeforeTerminate(c.launchFirst)
			id := servingMaster(t, r, cloud.GroupSpec{Maintenance: c.policy})
			r.Suspend("masters", c.suspended...)

			r.Impair(id, cloud.Impairment{InstanceCheck: true})
			r.clock.advance(time.Minute)
			wantStates(t, r, c.want...)
		})
	}
}

func TestAnAbandonedMemberIsRetained(t *testing.T) {
	r := newRegion(t, cloud.Options{})
	id := servingMaster(t, r, cloud.GroupSpec{Retains: true})
	r.Impair(id, cloud.Impairment{InstanceCheck: true})
	r.completeHook(t, id, "down", "ABANDON")
	wantStates(t, r, "Terminating:Retained", "Pending:Wait")
	equal(t, "the state", r.Instance(id).State(), "running")
}
