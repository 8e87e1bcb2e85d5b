package overview

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
)

func TestAFailedRefreshIsAProblemWhileOldInstancesRemain(t *testing.T) {
	for version, want := range map[string]string{"1": "prod-gpu: refresh failed, never, 2 instances left: Timed out.", "2": ""} {
		g := GroupRefresh{Last: types.InstanceRefresh{Status: types.InstanceRefreshStatusFailed, StatusReason: new("Timed out."), InstancesToUpdate: new(int32(2))}}
		g.AutoScalingGroupName, g.LaunchTemplate = new("prod-gpu"), &types.LaunchTemplateSpecification{Version: new("2")}
		g.Instances = []types.Instance{{LaunchTemplate: &types.LaunchTemplateSpecification{Version: &version}}}

		var o Overview
		o.addRefreshes(Records{Refreshes: []GroupRefresh{g}})
		if got := strings.Join(sections{}.refreshes(o.Refreshes), "\n"); got != want || (len(o.Problems) > 0) != (want != "") {
			t.Errorf("an instance of version %s: got %q and the problems %q, want %q", version, got, o.Problems, want)
		}
	}
}
