// Package alerts tests docs/alerts.yaml against a node's real metrics. It evaluates the rules with Prometheus' own code and checks that
// they fire exactly when they should.
//
// It is a separate module because Prometheus and the etcd server in the other tests need different versions of shared dependencies.
package alerts

import (
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"rekindle/agent/status"
	"rekindle/agent/status/metrics"
	"rekindle/agent/status/reasons"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const day = 24 * time.Hour

// node is a target that is scraped every minute.
type node struct {
	address  string
	recorder *status.Recorder
	metrics  *metrics.Metrics
	down     bool // does not answer scrapes
	hung     bool // applies no plan
}

func (n *node) join(reason string) { n.metrics.Joined(reason, "i-0fedcba9876543210", time.Second) }

// healthy returns a master that has been ready for a while.
func healthy(t *testing.T) *node {
	return master(t, "10.0.1.5:3989")
}

func master(t *testing.T, address string) *node {
	recorder := status.NewRecorder(filepath.Join(t.TempDir(), "status.json"), "v1", nil)
	if err := recorder.Close(); err != nil { // stop writing the file, or days of heartbeats would dominate the run time
		t.Fatal(err)
	}
	recorder.SetIdentity(status.Identity{Cluster: "prod", Role: "master", Instance: "i-0abc12de34f567890"})
	recorder.SetUnits(status.Unit{Name: "kubelet.service", State: "active"})
	recorder.SetAuthorities([]status.Authority{{Name: "kubernetes", NotAfter: time.Now().Add(3650 * day)}, {Name: "service-account"}})
	recorder.SetCertificates(certificate(19*day, 9*day))
	recorder.JoinServing("[::]:3988")
	recorder.Applied("9f86d081", time.Second)
	recorder.Ready()
	return &node{address: address, recorder: recorder, metrics: metrics.New(recorder, "Granted", "Busy", "Replayed")}
}

func certificate(expires, renew time.Duration) []status.Certificate {
	return []status.Certificate{{Path: "/etc/kubernetes/pki/apiserver.crt", Authority: "kubernetes",
		NotAfter: time.Now().Add(expires), RenewAfter: time.Now().Add(renew)}}
}

// TestAlerts runs a healthy node for a while, then injects events every minute and checks which alerts fire and when.
func TestAlerts(t *testing.T) {
	rules := readRules(t)
	unseen := map[string]bool{}
	for _, rule := range rules {
		unseen[rule.Alert] = !strings.HasPrefix(rule.Alert, etcdAlerts) && !ofDiscovery(rule.Alert) && !strings.HasPrefix(rule.Alert, rolloutAlerts)
	}
	for _, tc := range []struct {
		name  string
		first func(*node)               // happens once
		every func(n *node, minute int) // happens every minute
		lasts time.Duration
		fires []string
	}{
		{name: "the store is complete", first: func(n *node) { n.recorder.SetStoreCheck(&status.StoreCheck{At: time.Now()}) }, lasts: 10 * time.Minute},
		{name: "the store lacks an object", first: func(n *node) { n.recorder.SetStoreCheck(&status.StoreCheck{Faults: 1}) },
			lasts: 6 * time.Minute, fires: []string{"RekindleStoreIncomplete"}},
		{name: "the store cannot be checked", first: func(n *node) { n.recorder.SetStoreCheck(&status.StoreCheck{Unknown: "503"}) },
			lasts: 61 * time.Minute, fires: []string{"RekindleStoreUnchecked"}},
		{"all is well", nil, func(n *node, _ int) { n.join("Granted") }, 2 * time.Hour, nil},
		{"the agent is gone", func(n *node) { n.down = true }, nil, 6 * time.Minute, []string{"RekindleDown"}},
		{"it failed", func(n *node) { n.recorder.Fail(errors.New("x")) }, nil, 16 * time.Minute, []string{"RekindleNotReady"}},
		{"it boots for long", func(n *node) { n.recorder.Booting("x") }, nil, 16 * time.Minute, []string{"RekindleNotReady"}},
		{"it boots in time", func(n *node) { n.recorder.Booting("x") }, func(n *node, minute int) {
			if minute == 10 {
				n.recorder.Ready()
			}
		}, 30 * time.Minute, nil},
		{"audit records are lost", func(n *node) { n.recorder.Warn(reasons.AuditLogNotUploaded, "", "x") }, nil, 12 * time.Minute,
			[]string{"RekindleAuditLogNotUploaded"}},
		{"a warning stays", func(n *node) { n.recorder.Warn(reasons.ManifestStale, "", "x") }, nil, 62 * time.Minute, []string{"RekindleWarning"}},
		{"an add-on fails", func(n *node) {
			n.recorder.SetAddons([]status.Addon{{File: "addons/web.yaml", Objects: 3, Failed: 1, State: status.AddonFailed}})
		}, nil, 17 * time.Minute, []string{"RekindleAddonFailed"}},
		{"all add-ons are applied", func(n *node) {
			n.recorder.SetAddons([]status.Addon{{File: "addons/web.yaml", Objects: 3, State: status.AddonApplied}})
		}, nil, 2 * time.Hour, nil},
		{"resyncs hang", func(n *node) { n.hung = true }, nil, 67 * time.Minute, []string{"RekindleNotApplied"}},
		{"renewal is overdue", func(n *node) { n.recorder.SetCertificates(certificate(10*day, -5*time.Hour)) }, nil, 67 * time.Minute,
			[]string{"RekindleCertificateOverdue"}},
		{"renewal is due", func(n *node) { n.recorder.SetCertificates(certificate(10*day, -time.Hour)) }, nil, time.Hour, nil},
		{"a certificate expires", func(n *node) { n.recorder.SetCertificates(certificate(7*day, day)) }, nil, 7 * time.Minute,
			[]string{"RekindleCertificateExpiring"}},
		{"a certificate expired", func(n *node) { n.recorder.SetCertificates(certificate(-day, day)) }, nil, 7 * time.Minute,
			[]string{"RekindleCertificateExpiring"}},
		{"an authority expires", func(n *node) {
			n.recorder.SetAuthorities([]status.Authority{{Name: "etcd", NotAfter: time.Now().Add(89 * day)}})
		}, nil, 62 * time.Minute, []string{"RekindleAuthorityExpiring"}},
		{"nodes are refused", nil, func(n *node, _ int) { n.join("Replayed") }, 13 * time.Minute, []string{"RekindleJoinRefused"}},
		{"nodes are refused for a reason that the list lacks", nil, func(n *node, _ int) { n.join("New") }, 13 * time.Minute,
			[]string{"RekindleJoinRefused"}},
		{"one node is refused at first", func(n *node) { n.join("Replayed") }, nil, 30 * time.Minute, nil},
		{"it cannot keep up", nil, func(n *node, _ int) { n.join("Busy") }, 13 * time.Minute, []string{"RekindleJoinOverloaded"}},
	} {
		for _, alert := range tc.fires {
			delete(unseen, alert)
		}
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, p := healthy(t), newPrometheus(rules)
				live := func(minutes int, every func(*node, int)) {
					for minute := range minutes {
						if every != nil {
							every(n, minute)
						}
						if minute%10 == 0 && !n.hung {
							n.recorder.Applied("9f86d081", time.Second)
						}
						p.scrape(t, n)
						p.evaluate(t)
						time.Sleep(time.Minute)
					}
				}
				live(20, nil)
				if len(p.fired) > 0 {
					t.Errorf("before anything happened: %v", slices.Sorted(maps.Keys(p.fired)))
				}
				if tc.first != nil {
					tc.first(n)
				}
				live(int(tc.lasts/time.Minute), tc.every)
				p.check(t, tc.lasts, tc.fires)
			})
		})
	}
	everyOneFired(t, unseen)
}

// check verifies that exactly the expected alerts fired and that their summaries are fully rendered.
func (p *prometheus) check(t *testing.T, lasted time.Duration, fires []string) {
	t.Helper()
	if got := slices.Sorted(maps.Keys(p.fired)); !slices.Equal(got, fires) {
		t.Errorf("after %s fired %v, want %v", lasted, got, fires)
	}
	for alert, text := range p.fired {
		if text == "" || strings.Contains(text, "<no value>") || strings.Contains(text, "{{") {
			t.Errorf("%s says %q", alert, text)
		}
	}
}

func everyOneFired(t *testing.T, unseen map[string]bool) {
	t.Helper()
	for alert, is := range unseen {
		if is {
			t.Errorf("%s is never seen firing", alert)
		}
	}
}
