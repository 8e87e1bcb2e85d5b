package follower

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/health/readiness"
	"rekindle/agent/rollout/memory"
	"rekindle/agent/rollout/record"
	"rekindle/agent/rollout/watch"
)

// unsure is an only master whose API server does not answer with the second publication, as it would not in an outage.
type unsure struct {
	alone
	newest  assets.Publication
	record  record.Record
	same    bool          // the third publication gives the node what the second does
	slow    time.Duration // if set, the API server only takes this long to start
	lookErr error

	since time.Time // of the last apply
	down  time.Duration
}

func (u *unsure) Look(context.Context, string) (record.View, error) {
	return record.View{Newest: u.newest, Record: u.record}, u.lookErr
}

func (u *unsure) Prepare(_ context.Context, id string) (Change, error) {
	change := Change{What: "kube-apiserver.yaml", Rollout: config.Default().Rollout, Limit: config.Default().Timeouts.Unit}
	if u.same && id == numbered(3).ID && u.runs == numbered(2).ID {
		change.What = ""
	}
	return change, nil
}

func (u *unsure) Apply(ctx context.Context, id string, back bool) error {
	u.since = time.Now()
	return u.alone.Apply(ctx, id, back)
}

func (u *unsure) Check(context.Context) []readiness.Failure {
	if u.runs != numbered(2).ID || u.slow > 0 && time.Since(u.since) > u.slow {
		return nil
	}
	return []readiness.Failure{{Component: "API server", Why: "no answer", Shared: true}}
}

// begin returns the Follower once it tries the second publication.
func (u *unsure) begin(t *testing.T) *Follower {
	u.newest = numbered(2)
	u.newest.Time = time.Now()
	f := u.follower(t.Context())
	f.Machine, f.Cluster = u, u
	for f.Memory.Phase() != memory.PhaseTrying {
		u.run(t, f, time.Second)
	}
	return f
}

func (u *unsure) run(t *testing.T, f *Follower, d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
		if _, err := f.Step(t.Context()); err != nil {
			t.Fatal(err)
		}
		if len(u.Check(t.Context())) > 0 {
			u.down += time.Second
		}
	}
}

// Nothing tells the only master of a publication, so it has to look. The attempt that it ends refuses nothing, even if it is the second.
func TestACorrectionEndsAFailingTrial(t *testing.T) {
	for _, second := range []bool{false, true} {
		for _, after := range []time.Duration{time.Second, 2 * time.Minute} {
			synctest.Test(t, func(t *testing.T) {
				u := &unsure{}
				f := u.begin(t)
				f.Memory.Trial.Second = second
				u.run(t, f, after)

				u.newest = numbered(3)
				u.run(t, f, 3*time.Minute)

				if limit := max(after, watch.BlameAfter) + lookAgain + 2*time.Second; u.down > limit || u.runs != numbered(3).ID {
					t.Errorf("corrected after %s: it was down for %s and runs %s, want at most %s and the correction", after, u.down, u.runs, limit)
				}
				if why := f.Memory.WhyRefused(numbered(2).ID); why != "" {
					t.Errorf("second attempt: %t; got the refusal %q, want none", second, why)
				}
				if tried := f.Memory.Trial; len(tried.Exempt)+len(tried.Excused) > 0 || f.Memory.Kept.ID != numbered(1).ID {
					t.Errorf("got the trial %+v from %s, want one that excuses nothing, from the first publication", tried, f.Memory.Kept)
				}
			})
		}
	}
}

func TestOnlyACorrectionEndsATrialEarly(t *testing.T) {
	refused := record.Record{Publications: []record.Listed{{Publication: numbered(3), Refusals: []record.Refusal{{Role: "etcd", Why: "etcd exits", All: true}}}}}
	for name, c := range map[string]struct {
		node    unsure
		newest  assets.Publication
		lookErr error
	}{
		"no later publication":     {newest: numbered(2)},
		"an old manifest":          {newest: assets.Publication{ID: numbered(1).ID, Serial: 1, Time: time.Unix(1, 0)}},
		"the store is down":        {newest: numbered(3), lookErr: errors.New("503 SlowDown")},
		"it is refused":            {newest: numbered(3), node: unsure{record: refused}},
		"it changes nothing here":  {newest: numbered(3), node: unsure{same: true}},
		"the restart is only slow": {newest: numbered(3), node: unsure{slow: watch.BlameAfter - 5*time.Second}},
	} {
		synctest.Test(t, func(t *testing.T) {
			u, lasts := &c.node, config.Default().Timeouts.Unit-10*time.Second
			f := u.begin(t)
			u.newest, u.lookErr = c.newest, c.lookErr
			if u.slow > 0 {
				lasts = u.slow + watch.SettleTime - 2*time.Second
			}
			u.run(t, f, lasts)

			if len(u.during) != 1 || f.Memory.Phase() != memory.PhaseTrying {
				t.Errorf("%s: it has applied %d times and is %s, want it to go on with its trial", name, len(u.during), f.Memory.Phase())
			}
		})
	}
}
