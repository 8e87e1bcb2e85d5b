package agent

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/aws/smithy-go"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/node"
	"rekindle/agent/rollout"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/agent/versions"
	"rekindle/internal/needs"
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
	const forced = "kubernetes: {clusterDomain: other.local, apiServer: {extraArgs: {etcd-prefix: /other}},\n" +
		"  serviceAccountIssuers: [https://new.example], controllerManager: {extraArgs: {node-cidr-mask-size: 23}}}\n"
	a, records := idleAgent(t), store.NewDir(t.TempDir())
	networks := versions.NetworksOf(config.Default().Kubernetes)
	runs := versions.Server{Kubernetes: "1.37.2", EncryptionConfig: "s3:keys.yaml"}
	if err := versions.RecordRunning(t.Context(), records, "i-2", runs, &networks); err != nil {
		t.Fatal(err)
	}
	held := versions.Held{}.With("i-2", planned(t, "master", "").Want, nil)
	if err := versions.ChangeHeld(t.Context(), records, func(versions.Held) versions.Held { return held }); err != nil {
		t.Fatal(err)
	}
	writeOn(t, a, "/etc/rekindle/env", "KUBERNETES_VERSION=1.37.2\n")

	before := plannedWith(t, a, records, "master", forced)
	for _, records := range []failingStore{slowStore, {err: &smithy.GenericAPIError{Code: "AccessDenied"}}} {
		during := plannedWith(t, newAgent(a.options), records, "master", forced)
		if !samePlan(before, during) {
			t.Errorf("%v: got %+v and %+v, want %+v and %+v", records.err, during.Live, during.Runs, before.Live, before.Runs)
		}
	}
}

func TestOnlyANewServerWaitsForTheRecords(t *testing.T) {
	records := store.NewDir(t.TempDir())
	for _, c := range []struct {
		name, role    string
		records       store.Store
		network       error
		booted, waits bool
	}{
		{name: "all is known", role: "master", records: records},
		{name: "the versions are unknown", role: "master", records: slowStore, waits: true},
		{name: "the pod network's owner is unknown", role: "master", records: records, network: context.DeadlineExceeded, waits: true},
		{name: "waiting cannot help", role: "master", records: failingStore{err: store.ErrDenied}, network: errors.New("damaged")},
		{name: "a reboot", role: "master", records: slowStore, network: context.DeadlineExceeded, booted: true},
		{name: "a minion", role: "minion", records: slowStore, network: context.DeadlineExceeded},
	} {
		a := idleAgent(t)
		n := plannedWith(t, a, c.records, c.role, "")
		n.NetworkUnknown = c.network
		if c.booted {
			writeOn(t, a, n.Want.Authorities[0].Path, "a certificate")
		}
		err := a.checkRecordsRead(n)
		if reason, _ := reasons.Of(err); (reason == reasons.StoreUnreachable) != c.waits {
			t.Errorf("%s: got %v, want a wait: %t", c.name, err, c.waits)
		}
	}
}

// agentInOutage returns an agent whose store fails every request, and whose mirror is a directory.
func agentInOutage(t *testing.T, role, mirror string) *Agent {
	t.Helper()
	server := httptest.NewServer(&failure{asked: map[string]int{}, metadata: map[string]string{
		"dynamic/instance-identity/document": `{"instanceId": "i-1", "region": "cn-north-1", "availabilityZone": "cn-north-1a", "privateIp": "10.0.0.1"}`,
		"meta-data/mac":                      "02:00:00:00:00:01",
		"meta-data/services/partition":       "aws-cn",
		"meta-data/services/domain":          "amazonaws.com.cn",
	}})
	t.Cleanup(server.Close)
	for name, value := range map[string]string{"AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull, "AWS_CA_BUNDLE": "",
		"AWS_ACCESS_KEY_ID": "AKIDEXAMPLE", "AWS_SECRET_ACCESS_KEY": "secret"} {
		t.Setenv(name, value)
	}

	a := idleAgent(t)
	writeOn(t, a, "/etc/rekindle/10-image.yaml", fmt.Sprintf(`
cluster: prod
role: %s
kubernetes: {version: 1.37.2}
store: s3://bucket/prod
mirrors: [%q]
assets: {unverified: true}
network: {mode: none}
aws: {pathStyle: true, endpoints: {imds: %q, s3: %[3]q, ec2: %[3]q, autoscaling: %[3]q, sts: %[3]q}}
`, role, "dir://"+mirror, server.URL))
	return a
}

func TestATurnWaitsForTheRunningVersions(t *testing.T) {
	needs.Time(t)
	a := agentInOutage(t, "minion", t.TempDir())
	writeOn(t, a, "/etc/rekindle/env", "KUBERNETES_VERSION=1.36.4\n")

	if _, err := a.loadPlanned(t.Context(), "", nil); !rollout.IsOutage(err) {
		t.Errorf("got %v, want the store's failure", err)
	}
}

// The store returns after a new master has taken a mirror's publication, which may be refused or held.
func TestANewServerWaitsForTheStablePublication(t *testing.T) {
	needs.Time(t)
	from, mirror := t.TempDir(), t.TempDir()
	errWrite := os.WriteFile(filepath.Join(from, "cluster.yaml"), []byte("cluster: prod\n"), 0o600)
	_, err := assets.Publish(t.Context(), assets.PublishOptions{Dir: from, Target: store.NewPublicDir(mirror)})
	if err = errors.Join(errWrite, err); err != nil {
		t.Fatal(err)
	}
	a := agentInOutage(t, "master", mirror)
	if _, _, err := a.loadChosen(t.Context()); err != nil {
		t.Fatal(err)
	}

	n := plannedWith(t, a, store.NewDir(t.TempDir()), "master", "")
	if reason, _ := reasons.Of(a.checkRecordsRead(n)); reason != reasons.StoreUnreachable {
		t.Errorf("a new master: got the reason %q, want %s", reason, reasons.StoreUnreachable)
	}
	writeOn(t, a, n.Want.Authorities[0].Path, "a certificate")
	if err := a.checkRecordsRead(n); err != nil {
		t.Errorf("a reboot: got %v, want no wait", err)
	}
}
