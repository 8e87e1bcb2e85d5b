package agent

import (
	"context"
	"testing"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/node"
	"rekindle/agent/rollout"
	"rekindle/agent/store"
	"rekindle/agent/versions"
)

// failingStore answers every read with an error.
type failingStore struct {
	store.Store
	err error
}

func (f failingStore) Get(context.Context, string) ([]byte, store.Version, error) {
	return nil, "", f.err
}

var slowStore = failingStore{err: context.DeadlineExceeded}

// plannedWith returns a node whose plan the cluster's records have restricted.
func plannedWith(t *testing.T, a *Agent, records store.Store, role, more string) *node.Node {
	t.Helper()
	n := planned(t, role, more)
	source := store.NewPublicDir(t.TempDir())
	objects, err := assets.Open(t.Context(), assets.Options{Sources: []assets.Source{source}, CacheDir: t.TempDir(), Unverified: true})
	if err != nil {
		t.Fatal(err)
	}
	n.Objects, n.Records = objects, records
	if n.Want, err = a.plan(t.Context(), n, rollout.ReserveKey); err != nil {
		t.Fatal(err)
	}
	return n
}

func writeOn(t *testing.T, a *Agent, name, text string) {
	t.Helper()
	if err := node.WriteDurably(t.Context(), a.Host, name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestARefusedChangeStaysRefusedInAnOutage(t *testing.T) {
	const forced = "kubernetes: {clusterDomain: other.local, apiServer: {extraArgs: {etcd-prefix: /other}}}\n"
	a, records := idleAgent(t), store.NewDir(t.TempDir())
	networks := versions.NetworksOf(config.Default().Kubernetes)
	runs := versions.Server{Kubernetes: "1.37.2", EncryptionConfig: "s3:keys.yaml"}
	if err := versions.RecordRunning(t.Context(), records, "i-2", runs, &networks); err != nil {
		t.Fatal(err)
	}
	writeOn(t, a, "/etc/rekindle/env", "KUBERNETES_VERSION=1.37.2\n")

	before := plannedWith(t, a, records, "master", forced)
	during := plannedWith(t, newAgent(a.options), slowStore, "master", forced)
	if !samePlan(before, during) {
		t.Errorf("got %+v and %+v, want %+v and %+v", during.Live, during.Runs, before.Live, before.Runs)
	}
}
