package agent

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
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
	const forced = "kubernetes: {clusterDomain: other.local, apiServer: {extraArgs: {etcd-prefix: /other}}}\n"
	a, records := idleAgent(t), store.NewDir(t.TempDir())
	networks := versions.NetworksOf(config.Default().Kubernetes)
	runs := versions.Server{Kubernetes: "1.37.2", EncryptionConfig: "s3:keys.yaml"}
	if err := versions.RecordRunning(t.Context(), records, "i-2", runs, &networks); err != nil {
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

func TestATurnWaitsForTheRunningVersions(t *testing.T) {
	needs.Time(t)
	server := httptest.NewServer(&failure{asked: map[string]int{}, metadata: map[string]string{
		"dynamic/instance-identity/document": `{"instanceId": "i-1", "region": "cn-north-1", "availabilityZone": "cn-north-1a", "privateIp": "10.0.0.1"}`,
		"meta-data/mac":                      "02:00:00:00:00:01",
		"meta-data/services/partition":       "aws-cn",
		"meta-data/services/domain":          "amazonaws.com.cn",
	}})
	defer server.Close()
	for name, value := range map[string]string{"AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull, "AWS_CA_BUNDLE": "",
		"AWS_ACCESS_KEY_ID": "AKIDEXAMPLE", "AWS_SECRET_ACCESS_KEY": "secret"} {
		t.Setenv(name, value)
	}

	a, mirror := idleAgent(t), t.TempDir()
	writeOn(t, a, "/etc/rekindle/env", "KUBERNETES_VERSION=1.36.4\n")
	writeOn(t, a, "/etc/rekindle/10-image.yaml", fmt.Sprintf(`
cluster: prod
role: minion
kubernetes: {version: 1.37.2}
store: s3://bucket/prod
mirrors: [%q]
assets: {unverified: true}
network: {mode: none}
aws: {pathStyle: true, endpoints: {imds: %q, s3: %[2]q, ec2: %[2]q, autoscaling: %[2]q}}
`, "dir://"+mirror, server.URL))

	if _, err := a.loadPlanned(t.Context(), "", nil); !rollout.IsOutage(err) {
		t.Errorf("got %v, want the store's failure", err)
	}
}
