package apply_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"rekindle/agent/apply"
	"rekindle/agent/plan"
	"rekindle/agent/status/reasons"
)

// Without the restart lock, an apply makes only non-disruptive changes. It makes the rest once it gets the lock.
func TestNoTurn(t *testing.T) {
	for name, c := range map[string]struct {
		take   error
		wait   bool
		reason reasons.Reason
		says   string
	}{
		"store down": {reasons.Fail(reasons.StoreUnreachable, "", errors.New("503")), false, reasons.StoreUnreachable, "503"},
		"any":        {errors.New("odd"), false, reasons.ApplyFailed, "odd (nothing was restarted"},
		"deadline":   {nil, true, reasons.ApplyFailed, "turn: timed out after 30m0s"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, p, s := shared(t)
				n.certs.authorities["etcd"]++
				p.Files[2].Content, p.Files[4].Content = "2", "2"
				p.Files[3].Content = "pod 2 @inputs@"
				s.take, s.wait = c.take, c.wait
				placed := []string{
					"take etcd.service " + manifest, "write " + caKey, "write " + caCrt, "write " + serverKey, "write " + serverCrt,
					"write " + adminConf, "write /etc/motd", "placed",
				}
				for range 2 {
					report, err := n.Apply(t.Context(), p)
					reason, _ := reasons.Of(err)
					if !errors.Is(err, apply.ErrNoRestartLock) || reason != c.reason || !strings.Contains(errText(err), "no turn to restart etcd.service, "+manifest+": "+c.says) {
						t.Errorf("reason %s: %v", reason, err)
					}
					for _, change := range report.Changes {
						if change.Drift || change.Kind == "unit" || change.Name == manifest {
							t.Errorf("changed %s", change)
						}
					}
					n.want("without a turn", s.told(), placed...)
					placed = []string{"take etcd.service " + manifest, "placed"}
				}
				s.take, s.wait = nil, false
				n.want("with a turn", n.apply(p), "update file /etc/etcd.conf", "update file "+manifest, "restart unit etcd.service")
				n.want("with a turn", s.told(), "take etcd.service "+manifest, "write /etc/etcd.conf", "write "+manifest, "placed", "restart etcd.service", "done")
				n.settled(p)
			})
		})
	}
}

// Nothing restarts if the operator reverts a postponed change.
func TestNoTurnThenBack(t *testing.T) {
	n, p, s := shared(t)
	s.take = errors.New("503")
	was, config := p.Files[3].Content, p.Files[2].Content
	p.Files[3].Content, p.Files[2].Content = "pod 2", "2"
	if _, err := n.Apply(t.Context(), p); !errors.Is(err, apply.ErrNoRestartLock) {
		t.Fatal(err)
	}
	p.Files[3].Content, p.Files[2].Content = was, config
	s.told()
	n.settled(p)
	n.want("story", s.told(), "placed")
}

// The agent still owns a file whose update was postponed, and removes it when the plan drops it.
func TestNoTurnThenDropped(t *testing.T) {
	n, p, s := shared(t)
	p.Units[1].Inputs = []string{manifest}
	n.apply(p)
	s.take = errors.New("503")
	p.Files[3].Content = "pod 2"
	s.told()
	if _, err := n.Apply(t.Context(), p); !errors.Is(err, apply.ErrNoRestartLock) {
		t.Fatal(err)
	}
	n.want("story", s.told(), "take "+manifest, "placed")
	p.Files = slices.Delete(p.Files, 3, 4)
	p.Units[1].Inputs = nil
	n.want("dropped", n.apply(p), "remove file "+manifest, "remove dir /etc/kubernetes/manifests", "restart unit kubelet.service")
}

// Files that only a postponed unit reads are not created, replaced or removed. Files that other units also read are.
func TestNoTurnLeavesWhatIsRead(t *testing.T) {
	n, p, s := shared(t)
	dropIn := plan.File{Path: etcdUnit + ".d/10-old.conf", Content: "[Service]\n"}
	both := plan.File{Path: "/etc/both", Content: "1"}
	asset := plan.Asset{Path: "/usr/local/bin/etcd", Object: "etcd"}
	n.store.put(t, "etcd", "etcd 1")
	p.Files, p.Assets = append(p.Files, dropIn, both), append(p.Assets, asset)
	p.Units[0].Inputs = append(p.Units[0].Inputs, both.Path, asset.Path)
	p.Units[1].Inputs = append(p.Units[1].Inputs, both.Path)
	n.apply(p)

	s.take = errors.New("503")
	n.store.put(t, "etcd", "etcd 2")
	p.Files[5] = plan.File{Path: etcdUnit + ".d/20-new.conf", Content: "[Service]\n"}
	p.Files[6].Content = "2"
	report, err := n.Apply(t.Context(), p)
	if !errors.Is(err, apply.ErrNoRestartLock) {
		t.Fatal(err)
	}
	n.want("without a turn", lines(report), "update file /etc/both", "restart unit kubelet.service")
	s.take = nil
	n.want("with a turn", n.apply(p), "create file "+p.Files[5].Path, "update asset "+asset.Path, "remove file "+dropIn.Path, "restart unit etcd.service")
	n.settled(p)
}

// A unit that stops while its restart is postponed is started with its old configuration.
func TestNoTurnButStopped(t *testing.T) {
	n, p, s := shared(t)
	s.take = errors.New("503")
	p.Files[2].Content = "2"
	n.Placed = func() { n.units.active["etcd.service"] = "inactive" }
	_, err := n.Apply(t.Context(), p)
	if !errors.Is(err, apply.ErrNoRestartLock) || !slices.Contains(s.told(), "start etcd.service") {
		t.Errorf("%v", err)
	}
	n.Placed, s.take = nil, nil
	n.want("with a turn", n.apply(p), "update file /etc/etcd.conf", "restart unit etcd.service")
}
