// Package rotation rotates the CAs of a running cluster, with the real agent on lab nodes. It is separate from package identity because it
// checks the identity of every node in its region, so it cannot share one.
package rotation

import (
	"context"
	"os"
	"testing"
	"time"

	"rekindle/agent/pki"
	"rekindle/test/lab/identity/clusters"
	"rekindle/test/lab/node"
	"rekindle/test/lab/verify"
)

// rotation is a cluster whose authorities are being replaced.
type rotation struct {
	*clusters.Cluster
	suite   *verify.Suite
	master  *node.Node
	minions []*node.Node
}

// TestRotation checks that every node can authenticate to every API server throughout a rotation, and that new nodes can join.
func TestRotation(t *testing.T) {
	if testing.Short() {
		t.Skip("builds and boots nodes")
	}
	r := start(t)
	ctx := t.Context()
	r.well(ctx, t, map[string]int{pki.Kubernetes: 1, pki.FrontProxy: 1})

	t.Run("front-proxy", func(t *testing.T) { // all users of this CA reload it themselves
		for _, step := range [][]string{{"begin"}, {"promote", "--force"}, {"finish", "--force"}} {
			r.step(ctx, t, pki.FrontProxy, step, nil, nil)
		}
	})
	t.Run("kubernetes", func(t *testing.T) {
		pods := []string{"kube-controller-manager", "kube-scheduler", "kube-proxy"}
		r.step(ctx, t, pki.Kubernetes, []string{"begin"}, pods, r.launch)
		r.step(ctx, t, pki.Kubernetes, []string{"promote", "--force"}, pods, r.launch)
		r.step(ctx, t, pki.Kubernetes, []string{"finish", "--force"}, pods, nil)
	})
}

// start boots a master and two minions.
func start(t *testing.T) *rotation {
	t.Helper()
	region, err := clusters.Start(t.Context(), t.TempDir(), os.Getenv("REKINDLE_BINARY"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := region.Close(); err != nil {
			t.Error(err)
		}
		if err := region.Err(); err != nil {
			t.Error(err)
		}
	})
	c := region.Cluster(t, "rotation")
	r := &rotation{Cluster: c, suite: &verify.Suite{Region: region.Region, Binary: c.Programs.Rekindle, Store: c.Place}}
	r.master = c.Launch(t, c.Spec("master"))
	r.launch(t)
	r.launch(t)
	for _, n := range r.nodes() {
		clusters.Ready(t.Context(), t, n)
	}
	return r
}

// launch launches one more minion, and does not wait for it.
func (r *rotation) launch(t *testing.T) {
	t.Helper()
	r.minions = append(r.minions, r.Launch(t, r.Spec("minion")))
}

func (r *rotation) nodes() []*node.Node { return append([]*node.Node{r.master}, r.minions...) }

// step runs one rotation step and resyncs all nodes. It calls meanwhile after the store has changed but before any node knows. pods lists
// the static pods that must restart on the master. No unit may restart.
func (r *rotation) step(ctx context.Context, t *testing.T, authority string, step, pods []string, meanwhile func(*testing.T)) {
	t.Helper()
	seen := map[*node.Node]*clusters.Seen{}
	for _, n := range r.nodes() {
		seen[n] = clusters.See(t, n)
	}
	said := r.PKI(ctx, t, append([]string{"rotate", r.Place, step[0], authority}, step[1:]...)...)
	if meanwhile != nil {
		meanwhile(t)
	}
	generations := map[string]int{authority: 2}
	if step[0] == "finish" {
		generations[authority] = 1
	}
	began := time.Now()
	awaitMaster := clusters.Ask(ctx, t, r.master)
	clusters.Resync(ctx, t, r.minions...)
	clusters.Await(ctx, t, "the master's files", func() error { return r.Trusting(ctx, t, r.master, generations) })
	clusters.Resync(ctx, t, r.minions...) // they may have asked before the master had caught up
	placed := time.Since(began)
	if len(pods) > 0 {
		r.well(ctx, t, generations) // while the master's pods are still restarting
	}
	awaitMaster()
	t.Logf("%s: the files are in place after %s, and the master is done after %s: %s", step[0], placed.Round(time.Millisecond),
		time.Since(began).Round(time.Millisecond), said)

	r.well(ctx, t, generations)
	for n, before := range seen {
		mine := pods
		if n != r.master && len(pods) > 0 {
			mine = []string{"kube-proxy"}
		}
		before.Restarted(t, n, mine, nil)
	}
	if len(pods) > 0 {
		r.TurnIsFree(ctx, t)
	}
}

// well checks that every node has the right identity, with certificates from the current signer.
func (r *rotation) well(ctx context.Context, t *testing.T, generations map[string]int) {
	t.Helper()
	for _, n := range r.nodes() {
		if err := r.Trusting(ctx, t, n, generations); err != nil {
			t.Error(err)
		}
		if err := clusters.Sound(n, true); err != nil {
			t.Errorf("%s: %v", n.ID, err)
		}
	}
	if err := r.suite.Only(ctx, "ready", "identity", "kubelets"); err != nil {
		t.Error(err)
	}
}
