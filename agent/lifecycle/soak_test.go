package lifecycle

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/agent/health/probe"
	"rekindle/agent/status/reasons"
)

func TestSoak(t *testing.T) {
	minor, kubelet := probe.Failure{Component: "settings", Minor: true}, probe.Failure{Component: probe.KubeletUnit, Minor: true}
	for name, c := range map[string]struct {
		trial    string
		spare    bool
		failure  probe.Failure
		from, to time.Duration // when the probe fails
		want     time.Duration
		degrades bool
	}{
		"an ordinary node":             {},
		"a trial":                      {trial: "5m", want: 5 * time.Minute},
		"a probe that passes late":     {trial: "5m", failure: minor, to: 20 * time.Second, want: 319 * time.Second},
		"a probe that passes too late": {trial: "5m", failure: minor, to: 2 * time.Minute, want: 419 * time.Second, degrades: true},
		"a crash in a trial":           {trial: "5m", failure: minor, from: time.Minute, to: 61 * time.Second, want: 6 * time.Minute, degrades: true},
		"a master's minor failure":     {spare: true, failure: minor, to: time.Hour, want: masterSoak},
		"a master's kubelet":           {spare: true, failure: kubelet, from: time.Minute, to: 61 * time.Second, want: time.Minute + masterSoak, degrades: true},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, config.Lifecycle{}, func(s *scene) {
				began, cloud := time.Now(), s.node.Cloud()
				cloud.Tags = map[string]string{facts.TagTrial: c.trial}
				var causes []reasons.Reason
				l := &Launch{Base: s.Base,
					Degrade: func(err error) { reason, _ := reasons.Of(err); causes = append(causes, reason) },
					Failures: func(context.Context) []probe.Failure {
						return slices.DeleteFunc([]probe.Failure{c.failure}, func(probe.Failure) bool { return time.Since(began) < c.from || time.Since(began) >= c.to })
					}}
				if c.spare {
					l.own.last = groupOf(1, types.LifecycleStateInService)
				}

				l.awaitSoak(s.Context(), l.soakOf(cloud, true))
				if took := time.Since(began); took != c.want || slices.Contains(causes, reasons.SoakFailed) != c.degrades {
					t.Errorf("got %s and the causes %q, want %s, and SoakFailed: %t", took, slices.Compact(causes), c.want, c.degrades)
				}
			})
		})
	}
}

// groupOf returns a group with healthy instances in these states, beside the launching instance i-1.
func groupOf(desired int32, states ...types.LifecycleState) types.AutoScalingGroup {
	g := types.AutoScalingGroup{DesiredCapacity: &desired}
	for _, state := range states {
		g.Instances = append(g.Instances, types.Instance{InstanceId: new("i-old"), LifecycleState: state, HealthStatus: new("Healthy")})
	}
	g.Instances = append(g.Instances, types.Instance{InstanceId: new("i-1"), LifecycleState: types.LifecycleStatePendingWait})
	return g
}

// A master that its group needs must neither wait for the pools nor soak.
func TestANeededMasterIsNotSpare(t *testing.T) {
	const serves = types.LifecycleStateInService
	unhealthy := groupOf(1, serves)
	unhealthy.Instances[0].HealthStatus = new("Unhealthy")
	for name, g := range map[string]types.AutoScalingGroup{
		"no answer": {}, "the first": groupOf(1), "a scale-out": groupOf(3, serves, serves), "an unhealthy one": unhealthy,
		"a termination": groupOf(3, serves, serves, types.LifecycleStateTerminatingWait),
	} {
		if got := predecessors(g, "i-1"); got != nil {
			t.Errorf("%s: got %d predecessors, want none", name, len(got))
		}
	}
}
