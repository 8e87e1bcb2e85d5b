package load

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/aws/smithy-go"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/health/bulletin"
	"rekindle/agent/node"
	"rekindle/agent/node/nodetest"
	"rekindle/agent/rollout"
	"rekindle/agent/rollout/record"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/agent/versions"
	"rekindle/internal/needs"
)

func idleLoader(t *testing.T) *Loader {
	t.Helper()
	return ReadOnly(node.New(t.TempDir(), "", nil, slog.New(slog.DiscardHandler), false))
}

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
func plannedWith(t *testing.T, l *Loader, records store.Store, role, more string) *node.Node {
	t.Helper()
	n := nodetest.Planned(t, role, more)
	source := store.NewPublicDir(t.TempDir())
	objects, err := assets.Open(t.Context(), assets.Options{Sources: []assets.Source{source}, CacheDir: t.TempDir(), Unverified: true})
	if err != nil {
		t.Fatal(err)
	}
	n.Objects, n.Records = objects, records
	if n.Want, err = l.Plan(t.Context(), n, rollout.ReserveKey); err != nil {
		t.Fatal(err)
	}
	return n
}

func writeOn(t *testing.T, l *Loader, name, text string) {
	t.Helper()
	if err := node.WriteDurably(t.Context(), l.Host, name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestARefusedChangeStaysRefusedInAnOutage(t *testing.T) {
	const forced = "kubernetes: {clusterDomain: other.local, apiServer: {extraArgs: {etcd-prefix: /other}},\n" +
		"  serviceAccountIssuers: [https://new.example], controllerManager: {extraArgs: {node-cidr-mask-size: 23}}}\n"
	l, records := idleLoader(t), store.NewDir(t.TempDir())
	networks := versions.NetworksOf(config.Default().Kubernetes)
	runs := versions.Server{Kubernetes: "1.37.2", EncryptionConfig: "s3:keys.yaml"}
	if err := versions.RecordRunning(t.Context(), records, "i-2", runs, &networks); err != nil {
		t.Fatal(err)
	}
	held := versions.Held{}.With("i-2", nodetest.Planned(t, "master", "").Want, nil)
	if err := versions.ChangeHeld(t.Context(), records, func(versions.Held) versions.Held { return held }); err != nil {
		t.Fatal(err)
	}
	writeOn(t, l, "/etc/rekindle/env", "KUBERNETES_VERSION=1.37.2\n")

	before := plannedWith(t, l, records, "master", forced)
	for _, records := range []failingStore{slowStore, {err: &smithy.GenericAPIError{Code: "AccessDenied"}}} {
		during := plannedWith(t, l.Detached(), records, "master", forced)
		before.Want.Warnings, during.Want.Warnings = nil, nil
		if !reflect.DeepEqual(before.Want, during.Want) {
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
		l := idleLoader(t)
		n := plannedWith(t, l, c.records, c.role, "")
		n.NetworkUnknown = c.network
		if c.booted {
			writeOn(t, l, n.Want.Authorities[0].Path, "a certificate")
		}
		err := Choice{Node: n}.CheckRecordsRead(l.Host)
		if reason, _ := reasons.Of(err); (reason == reasons.StoreUnreachable) != c.waits {
			t.Errorf("%s: got %v, want a wait: %t", c.name, err, c.waits)
		}
	}
}

// onlyMetadata answers as IMDS does, and throttles every other service.
func onlyMetadata(w http.ResponseWriter, r *http.Request) {
	key, ofMetadata := strings.CutPrefix(r.URL.Path, "/latest/")
	text, ok := map[string]string{
		"api/token":                          "token",
		"dynamic/instance-identity/document": `{"instanceId": "i-1", "region": "cn-north-1", "availabilityZone": "cn-north-1a", "privateIp": "10.0.0.1"}`,
		"meta-data/mac":                      "02:00:00:00:00:01",
		"meta-data/services/partition":       "aws-cn",
		"meta-data/services/domain":          "amazonaws.com.cn",
	}[key]
	switch {
	case !ofMetadata:
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprint(w, "<Response><Errors><Error><Code>RequestLimitExceeded</Code><Message>no</Message></Error></Errors></Response>")
	case ok:
		w.Header().Set("X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "21600")
		fmt.Fprint(w, text)
	default:
		http.NotFound(w, r)
	}
}

// loaderInOutage returns a Loader whose store fails every request, and whose mirror is a directory.
func loaderInOutage(t *testing.T, role, mirror string) *Loader {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(onlyMetadata))
	t.Cleanup(server.Close)
	for name, value := range map[string]string{"AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull, "AWS_CA_BUNDLE": "",
		"AWS_ACCESS_KEY_ID": "AKIDEXAMPLE", "AWS_SECRET_ACCESS_KEY": "secret"} {
		t.Setenv(name, value)
	}

	l := idleLoader(t)
	writeOn(t, l, "/etc/rekindle/10-image.yaml", fmt.Sprintf(`
cluster: prod
role: %s
kubernetes: {version: 1.37.2}
store: s3://bucket/prod
mirrors: [%q]
assets: {unverified: true}
network: {mode: none}
aws: {pathStyle: true, endpoints: {imds: %q, s3: %[3]q, ec2: %[3]q, autoscaling: %[3]q, sts: %[3]q}}
`, role, "dir://"+mirror, server.URL))
	return l
}

func TestATurnWaitsForTheRunningVersions(t *testing.T) {
	needs.Time(t)
	l := loaderInOutage(t, "minion", t.TempDir())
	writeOn(t, l, "/etc/rekindle/env", "KUBERNETES_VERSION=1.36.4\n")

	if _, err := l.Planned(t.Context(), "", nil); !record.IsOutage(err) {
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
	l := loaderInOutage(t, "master", mirror)
	chooser := &Chooser{Loader: l, Bulletins: &bulletin.Poster{Base: l.Base}}
	choice, err := chooser.Choose(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	n := plannedWith(t, l, store.NewDir(t.TempDir()), "master", "")
	choice.Node = n
	if reason, _ := reasons.Of(choice.CheckRecordsRead(l.Host)); reason != reasons.StoreUnreachable {
		t.Errorf("a new master: got the reason %q, want %s", reason, reasons.StoreUnreachable)
	}
	writeOn(t, l, n.Want.Authorities[0].Path, "a certificate")
	if err := choice.CheckRecordsRead(l.Host); err != nil {
		t.Errorf("a reboot: got %v, want no wait", err)
	}
}
