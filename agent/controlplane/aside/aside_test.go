package aside

import (
	"context"
	"log/slog"
	"os"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"

	"rekindle/agent/apply"
	"rekindle/agent/kube"
	"rekindle/agent/kube/kubetest"
	"rekindle/agent/kubelet"
	"rekindle/agent/node"
)

// scene is a master whose API server takes 15 s to end gracefully.
type scene struct {
	*Master
	t                 *testing.T
	server            *kubetest.Server
	apiDown, etcdDown atomic.Bool
	steppedDown       time.Time
}

func play(t *testing.T, story func(*scene)) {
	synctest.Test(t, func(t *testing.T) {
		b := node.New(t.TempDir(), "v1", nil, slog.New(slog.DiscardHandler), false)
		b.Spawn = func(loop func(context.Context)) { go loop(t.Context()) }
		for _, pod := range pods {
			if err := node.WriteDurably(t.Context(), b.Host, kubelet.ManifestOf(pod), []byte("old"), 0o600); err != nil {
				t.Fatal(err)
			}
		}

		server, client := kubetest.New(t)
		s := &scene{t: t, server: server}
		s.Master = &Master{Base: b, Parts: Parts{
			AwaitExit: func(_ context.Context, manifest string, by time.Time) error {
				if by.IsZero() && strings.Contains(manifest, apiServer) {
					time.Sleep(15 * time.Second)
				}
				return nil
			},
			Admin:       func() (*kube.Client, error) { return client, nil },
			APIServes:   func(context.Context) bool { return !s.apiDown.Load() },
			EtcdAnswers: func(context.Context) bool { return !s.etcdDown.Load() },
			StepDown:    func(context.Context) error { s.steppedDown = time.Now(); return nil },
		}}
		story(s)
	})
}

// wantRuns checks what the kubelet finds in the API server's manifest after a while.
func (s *scene) wantRuns(after time.Duration, want string) {
	s.t.Helper()
	time.Sleep(after)
	if got, _ := s.Host.Read(kubelet.ManifestOf(apiServer)); string(got) != want || s.IsAside() != (want == "") {
		s.t.Errorf("got the manifest %q and aside %t, want %q", got, s.IsAside(), want)
	}
}

func TestAPIServerRunsOnlyBesideItsEtcd(t *testing.T) {
	play(t, func(s *scene) {
		start := time.Now()
		back := s.Step(s.t.Context(), Work{StopsEtcd: true})
		if after := s.steppedDown.Sub(start); after != 15*time.Second {
			t.Errorf("etcd stepped down after %s, want it after the API server's end", after)
		}

		s.etcdDown.Store(true)
		changed := apply.File{Path: kubelet.ManifestOf(apiServer), Mode: 0o600, Content: []byte("new")}
		if written, err := (kubelet.Parking{Host: s.Host}).Write(s.t.Context(), changed); err != nil || written[0] != changed.Path {
			t.Fatalf("wrote %v: %v", written, err)
		}
		back()
		s.wantRuns(time.Minute, "")

		s.etcdDown.Store(false)
		s.wantRuns(time.Second, "new")
	})
}

func TestMasterReturnsWithoutEtcdInTheEnd(t *testing.T) {
	play(t, func(s *scene) {
		s.etcdDown.Store(true)
		s.Step(s.t.Context(), Work{})()
		s.wantRuns(etcdReturnsWithin+time.Second, "old")
	})
}

func TestEndOfOneWorkLeavesAnotherAlone(t *testing.T) {
	play(t, func(s *scene) {
		s.etcdDown.Store(true)
		s.Step(s.t.Context(), Work{})()
		back := s.Step(s.t.Context(), Work{Final: true})
		s.Step(s.t.Context(), Work{})()
		s.etcdDown.Store(false)
		s.wantRuns(time.Hour, "")

		back()
		s.wantRuns(time.Second, "old")
	})
}

func TestNextAgentReturnsTheMaster(t *testing.T) {
	play(t, func(s *scene) {
		s.Step(s.t.Context(), Work{})
		(&Master{Base: s.Base}).Recover()
		s.wantRuns(0, "old")
	})
}

func TestBrokenAPIServerStopsOnlyForGood(t *testing.T) {
	play(t, func(s *scene) {
		s.apiDown.Store(true)
		s.Step(s.t.Context(), Work{})
		s.wantRuns(0, "old")
		s.Step(s.t.Context(), Work{Final: true})
		s.wantRuns(0, "")
	})
}

func TestOnlyTheLeaseOfAnEndedHolderIsReleased(t *testing.T) {
	hostname, _ := os.Hostname()
	for name, c := range map[string]struct {
		holder           string
		renews, released bool
	}{
		"this master":             {holder: hostname + "_1", released: true},
		"another master":          {holder: hostname + "0_1"},
		"a master with that name": {holder: hostname + "_2", renews: true},
	} {
		play(t, func(s *scene) {
			renew := func() {
				at := path.Join("apis/coordination.k8s.io/v1/namespaces/kube-system/leases", controllerManager)
				s.server.Put(s.t, at, coordinationv1.Lease{Spec: coordinationv1.LeaseSpec{HolderIdentity: &c.holder}})
			}
			renew()
			if c.renews {
				time.AfterFunc(2*time.Second, renew)
			}
			s.Step(s.t.Context(), Work{})

			client, _ := s.Admin()
			lease, err := kube.Get[coordinationv1.Lease](s.t.Context(), client, kube.Leases, "kube-system", controllerManager)
			if err != nil || (*lease.Spec.HolderIdentity == "") != c.released {
				t.Errorf("%s: got %v, %v, want released: %t", name, lease, err, c.released)
			}
		})
	}
}

func TestOnlyFinalWorkRetiresAMaster(t *testing.T) {
	for _, final := range []bool{true, false} {
		play(t, func(s *scene) {
			back := s.Step(s.t.Context(), Work{Final: final})
			if got := s.Retired.Load(); got != final {
				s.t.Errorf("final %t: retired is %t", final, got)
			}

			back()
			s.wantRuns(time.Second, "old")
			if s.Retired.Load() {
				s.t.Error("the master is back, but still retired")
			}
		})
	}
}

func TestAPIServerEndsWithAStoppedEtcd(t *testing.T) {
	play(t, func(s *scene) {
		s.apiDown.Store(true)
		s.etcdDown.Store(true)
		s.Step(s.t.Context(), Work{EtcdGone: true, By: time.Now()})()
		s.wantRuns(time.Minute, "")

		s.etcdDown.Store(false)
		s.wantRuns(time.Second, "old")
	})
}
