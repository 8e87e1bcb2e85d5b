package etcd

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/aws"
	"rekindle/agent/aws/awstest"
	"rekindle/agent/etcd/datadir"
)

func TestAWaitNamesTheStateOfWhatItWaitsFor(t *testing.T) {
	for _, c := range []struct {
		state         aws.InstanceState
		stuck         bool
		hint, command string
	}{
		{state: aws.Running, hint: "reboot an instance that hangs"},
		{state: aws.Stopped, hint: "start i-old"},
		{state: aws.ShuttingDown, hint: "wait: "},
		{state: aws.ShuttingDown, stuck: true, hint: ShuttingDownRisk, command: "sudo rekindle etcd recover --shutting-down i-old --yes"},
	} {
		a := Decide(Facts{
			Self: "i-new", Found: datadir.Found{State: datadir.Empty}, Quorum: new(Quorum), Backups: new(Backups),
			Record:    &Lineage{State: Running, Generation: 1, Members: []Member{{Name: "i-old", Instance: "i-old"}}},
			Instances: &Instances{States: map[string]aws.InstanceState{"i-old": c.state}, Stuck: map[string]bool{"i-old": c.stuck}},
		})
		named := strings.HasSuffix(a.Why, "i-old is "+string(c.state))
		if a.Verdict != Wait || !named || !strings.Contains(a.Hint, c.hint) || a.Command != c.command {
			t.Errorf("%s: got %+v, want a wait with %q and %q", c.state, a, c.hint, c.command)
		}
		if c.state == aws.ShuttingDown && strings.Contains(strings.NewReplacer("cannot terminate", "", "has terminated", "").Replace(a.Hint), "terminate") {
			t.Errorf("%s: the hint %q advises what has been done", c.state, a.Hint)
		}
	}
}

// EC2 gives no date here, so the node goes by its own clock.
func TestAnInstanceThatStaysShuttingDownIsStuckAndNeverGone(t *testing.T) {
	clients := awstest.Clients(t, awstest.Instances(map[string]string{"i-new": "running", "i-old": "shutting-down"}))
	synctest.Test(t, func(t *testing.T) {
		states := &InstanceStates{Self: "i-new", Describe: clients.DescribeInstances}
		for start := time.Now(); time.Since(start) < time.Hour; time.Sleep(time.Minute) {
			got, err := states.Query(t.Context(), []string{"i-old"})
			if want := time.Since(start) >= aws.StuckAfter; err != nil || got.Gone["i-old"] || got.Stuck["i-old"] != want {
				t.Fatalf("after %s: got %+v, %v; want it not gone, and stuck: %t", time.Since(start), got, err, want)
			}
		}
	})
}
