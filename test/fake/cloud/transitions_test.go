package cloud_test

import (
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"rekindle/test/fake/cloud"
)

const targetKey = "autoscaling/target-lifecycle-state"

// IMDS announces a transition before its hook opens, and a termination hook opens only after the deregistration.
func TestHooksOpenLate(t *testing.T) {
	r := newRegion(t, cloud.Options{})
	check(t, r.CreateGroup(cloud.GroupSpec{
		Name: "masters", Desired: 1, Hooks: refreshHooks, HookDelay: 5 * time.Second, Deregistration: 5 * time.Minute,
	}))
	id := r.Instances()[0].ID
	complete := func(hook string) error {
		_, err := r.autoscaling().CompleteLifecycleAction(t.Context(), &autoscaling.CompleteLifecycleActionInput{
			AutoScalingGroupName: new("masters"), LifecycleHookName: &hook, InstanceId: &id, LifecycleActionResult: new("CONTINUE"),
		})
		return err
	}

	wantStates(t, r, "Pending")
	equal(t, "target", metadata(t, r.imds(t, id), targetKey), "InService")
	wantCode(t, complete("up"), "ValidationError")
	r.clock.advance(5 * time.Second)
	wantStates(t, r, "Pending:Wait")
	check(t, complete("up"))

	check(t, r.SetDesired("masters", 0))
	r.clock.advance(5 * time.Minute)
	wantStates(t, r, "Terminating")
	equal(t, "target", metadata(t, r.imds(t, id), targetKey), "Terminated")
	wantCode(t, complete("down"), "ValidationError")
	r.clock.advance(5 * time.Second)
	check(t, complete("down"))
	wantStates(t, r)
}

// A scale-in returns an instance to the warm pool through the termination hook. Deleting the pool runs that hook again.
func TestReuseAndDeleteWarmPool(t *testing.T) {
	r := newRegion(t, cloud.Options{})
	check(t, r.CreateGroup(cloud.GroupSpec{Name: "masters", Desired: 1, Hooks: refreshHooks, Reuse: true}))
	id := r.Instances()[0].ID
	r.hear(t)

	check(t, r.SetDesired("masters", 0))
	wantStates(t, r, "Warmed:Pending:Wait")
	equal(t, "target", metadata(t, r.imds(t, id), targetKey), "Warmed:Stopped")

	r.DeleteWarmPool("masters")
	wantStates(t, r, "Warmed:Terminating:Wait")
	equal(t, "target", metadata(t, r.imds(t, id), targetKey), "Warmed:Terminated")
}

func TestLateKey(t *testing.T) {
	r := newRegion(t, cloud.Options{})
	r.Faults().Add(cloud.Fault{Service: "imds", Path: "/latest/meta-data/" + targetKey, Do: cloud.LateKey(10 * time.Second)})
	check(t, r.CreateGroup(cloud.GroupSpec{Name: "masters", Desired: 1}))
	client := r.imds(t, r.Instances()[0].ID)

	if _, err := client.GetMetadata(t.Context(), &imds.GetMetadataInput{Path: targetKey}); err == nil {
		t.Error("the key is there at once")
	}
	r.clock.advance(10 * time.Second)
	equal(t, "target", metadata(t, client, targetKey), "InService")
}

// A group accepts a tag with a slash. Its launches then fail if the instance metadata has tags.
func TestTagWithSlashStopsLaunches(t *testing.T) {
	r := newRegion(t, cloud.Options{})
	check(t, r.CreateGroup(cloud.GroupSpec{
		Name: "masters", Desired: 1, Template: cloud.InstanceSpec{Metadata: cloud.MetadataOptions{Tags: true}},
		Tags: map[string]string{"k8s.io/cluster-autoscaler/node-template/label/a": "b"},
	}))

	wantStates(t, r)
	if got := r.Group("masters").Activities[0].Message; !strings.Contains(got, "is not a valid tag key") {
		t.Errorf("the activity says %q", got)
	}
}
