package overview

import (
	"context"
	"slices"
	"time"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"

	"rekindle/agent/etcd"
	"rekindle/agent/store/storekey"
	"rekindle/internal/human"
)

// Sleep describes a cluster whose masters' groups want no instances, and have none.
type Sleep struct {
	// Closed is when the last master stopped all writes, if it has proved that the store has them.
	Closed time.Time `json:"closed,omitzero"`
	// Running is how many instances the cluster's groups still have.
	Running int `json:"running"`
}

// readClosure reads the last master's proof. Without it the status merely says less.
func (r *reader) readClosure(ctx context.Context) {
	var c etcd.Closure
	if r.decode(ctx, storekey.Closure("main"), &c) == nil {
		r.keep(nil, func() { r.Closure = c })
	}
}

// closed returns when the last master closed the present generation, if the backups reach that far.
func (r Records) closed() time.Time {
	c := r.Closure
	proves := func(e EtcdRecords) bool {
		isOfNow := e.Record != nil && e.Record.UID == c.UID && e.Record.Generation == c.Generation
		return e.Cluster == "main" && isOfNow && e.Reach != nil && e.Reach.Revision >= c.Revision
	}
	if !slices.ContainsFunc(r.Etcd, proves) {
		return time.Time{}
	}
	return c.At
}

// sleepOf returns nil unless the cluster sleeps. A closure alone does not show that: the only master also closes before its successor fails.
func (r Records) sleepOf(masters []Node) *Sleep {
	mayRun := func(n Node) bool { return r.Machines[n.Instance].State.MayRun() || n.reports() }
	if r.Partial || slices.ContainsFunc(masters, mayRun) || !slices.ContainsFunc(r.Refreshes, GroupRefresh.hasMasters) {
		return nil
	}

	s := &Sleep{Closed: r.closed()}
	for _, g := range r.Refreshes {
		if g.hasMasters() && awssdk.ToInt32(g.DesiredCapacity) > 0 {
			return nil
		}
		s.Running += len(g.Instances)
	}
	return s
}

// summariseSleep judges only what the cluster needs to wake.
func (o *Overview) summariseSleep(r Records, now time.Time) {
	o.addCertificates(r, now)
	o.Masters, o.Logs = nil, nil
	o.addEtcd(r, now)
	o.addKubernetes(r)
	o.addRollout(r, now)
	o.addContents(r)
	if o.Sleep.Running > 0 {
		o.problem("no master runs, but the cluster's groups still have %s: wake the masters, or scale the pools to zero",
			human.Count(o.Sleep.Running, "instance", "instances"))
	}
	if o.Sleep.Closed.IsZero() {
		o.problem("no master has proved that the store has the last write: the section etcd says how far the backups reach")
	}

	o.State = Asleep
	if len(o.Problems) > 0 {
		o.State = Degraded
	}
}

func (p sections) sleep(s *Sleep) []string {
	if s == nil {
		return nil
	}
	lines := []string{"the masters' group wants no instances; to wake the cluster, see docs/guides/sleep.md"}
	if !s.Closed.IsZero() {
		lines = append(lines, "the last master stopped "+p.ago(s.Closed)+", and the store has every write")
	}
	return lines
}
