package publications

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"rekindle/agent/rollout/record"
	"rekindle/test/lab/binaries"
	"rekindle/test/lab/keyspace"
	"rekindle/test/tools/apart"
)

var only = flag.String("only", "", "a regular expression for the names of the mistakes to publish")

const (
	shards = 4 // clusters that share the table; they mostly wait
	// maxGap is how long an acknowledged write may be in no backup.
	maxGap = 30 * time.Second
	// kubeSystem is the namespace that a real API server would have put into etcd.
	kubeSystem = `{"kind":"Namespace","metadata":{"name":"kube-system","uid":"0b0e5f6c-3c52-4b6e-9d0a-6f1f4c1e2a77"}}`
)

// programs builds the agent and the stand-ins.
func programs(t *testing.T) binaries.Set {
	set, err := binaries.Build(t.Context(), filepath.Join(t.TempDir(), "bin"), os.Getenv("REKINDLE_BINARY"), binaries.Default)
	if err != nil {
		t.Fatal(err)
	}
	return set
}

// TestTable publishes each mistake while roll-outs are paused. A minion, a master and all masters are replaced meanwhile. Then the nodes try it.
func TestTable(t *testing.T) {
	if given, ok := apart.Given[string](t); ok {
		*only = given
	}
	chosen := slices.DeleteFunc(slices.Clone(table), func(m mistake) bool { return !regexp.MustCompile(*only).MatchString(m.name) })
	for shard := range min(shards, len(chosen)) {
		t.Run(fmt.Sprint("cluster ", shard), func(t *testing.T) {
			t.Parallel()
			if !apart.Here() { // a process can host only one region
				apart.Run(t, *only, time.Hour, nil)
				return
			}
			set := programs(t)
			c := open(t, set, set.Rekindle)
			for i := shard; i < len(chosen); i += shards {
				c.Step(chosen[i].name, func(*testing.T) { c.survives(chosen[i]) })
			}
		})
	}
}

// survives takes the cluster from a good publication through one mistake, and back.
func (c *cluster) survives(m mistake) {
	good := c.publish()
	c.stable(good)

	c.pause(true)
	correct := c.spoil(m)
	bad := c.publish()
	back := c.losesNodes(good)

	w := c.watch()
	defer w.end()
	c.pause(false)
	role := c.reaches(m.role, bad, m.state)
	if !regexp.MustCompile(m.says).MatchString(role.Why) {
		c.T.Errorf("the reason is %q, want %q", role.Why, m.says)
	}
	c.await("all nodes have recovered", func() error {
		for _, n := range c.Nodes() {
			if own := partOf(n); inTurn(own) {
				return fmt.Errorf("%s has %+v", n.ID, own)
			}
		}
		return c.ready()
	})
	time.Sleep(5 * time.Second) // for the next node's turn, if one came, and for a round of add-ons
	w.end()

	if w.atOnce > 1 || len(w.tried) > 1 && m.state == record.Refused || w.gap > maxGap || w.writes == 0 {
		c.T.Errorf("got %d nodes at once, turns of %v, %d writes and a gap in backups of %s", w.atOnce, w.tried, w.writes, w.gap)
	}
	if !c.api.Has("api/v1/namespaces/default/configmaps/shop") {
		c.T.Error("the add-on is gone")
	}
	c.T.Logf("measured: %s: %s, %d tried it, gap in backups %s, masters back after %s: %.160s", m.name, m.state, len(w.tried),
		w.gap.Round(time.Second), back.Round(time.Second), role.Why)
	correct()
}

func (c *cluster) pause(paused bool) {
	c.T.Helper()
	_, err := record.SetPaused(c.T.Context(), c.store, paused)
	c.Must(err)
}

// losesNodes replaces a minion, a master and then all masters. Each successor must become ready with the good publication, and the data
// must survive. It returns how long the last step took.
func (c *cluster) losesNodes(good string) time.Duration {
	c.T.Helper()
	booted := func() error {
		rollouts, err := record.Read(c.T.Context(), c.store)
		if stable := rollouts.Roles["master"].Stable; err == nil && stable != good {
			err = fmt.Errorf("%s is stable, want %s", stable, good)
		}
		if err != nil {
			return err
		}
		return c.ready()
	}
	c.End(c.Members("minion")[0])
	c.await("a new minion is ready", booted)
	c.End(c.Members("master")[0])
	c.await("a new master is ready", booted)

	etcd := c.Etcd("main")
	client, err := etcd.Dial(c.Members("master")...)
	c.Must(err)
	defer client.Close()
	_, err = client.Put(c.T.Context(), "/registry/namespaces/kube-system", kubeSystem)
	c.Must(err)
	written, err := client.Put(c.T.Context(), "/test/precious", good)
	c.Must(err)
	lineage, err := etcd.Lineage(c.T.Context())
	c.Must(err)
	_, err = etcd.AwaitStored(c.T.Context(), lineage.Generation, written.Header.Revision, func(keyspace.Stored) {})
	c.Must(err)

	c.End(c.Members("master")...)
	took := c.await("three new masters are ready", booted)
	restored, err := etcd.Dial(c.Members("master")...)
	c.Must(err)
	defer restored.Close()
	read, err := restored.Get(c.T.Context(), "/test/precious")
	c.Must(err)
	if len(read.Kvs) != 1 || string(read.Kvs[0].Value) != good {
		c.T.Errorf("after the restore etcd has %v, want %s", read.Kvs, good)
	}
	return took
}
