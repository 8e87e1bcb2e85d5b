package lifecycle

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"rekindle/agent/aws"
	"rekindle/agent/aws/awstest"
	"rekindle/agent/config"
	"rekindle/agent/etcd"
	"rekindle/agent/facts"
	"rekindle/agent/kube"
	"rekindle/agent/kube/kubetest"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
)

// instance fakes IMDS and Auto Scaling for one instance.
type instance struct {
	mu    sync.Mutex
	says  map[string]string // IMDS values
	heard []string          // Auto Scaling actions received
	fails int               // number of requests still to throttle
	opens time.Time         // until then, no hook is pending
}

func (i *instance) Get(_ context.Context, key string) ([]byte, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if text, ok := i.says[key]; ok {
		return []byte(text), nil
	}
	return nil, aws.ErrNotFound
}

func (i *instance) set(key, text string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.says[key] = text; text == "" {
		delete(i.says, key)
	}
}

// actions returns the Auto Scaling actions received since the last call.
func (i *instance) actions() string {
	i.mu.Lock()
	defer i.mu.Unlock()
	defer func() { i.heard = nil }()
	return strings.Join(i.heard, " ")
}

// RoundTrip implements http.RoundTripper, for Auto Scaling.
func (i *instance) RoundTrip(r *http.Request) (*http.Response, error) {
	asked, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	form, err := url.ParseQuery(string(asked))
	if err != nil {
		return nil, err
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.fails > 0 {
		i.fails--
		return (&awstest.Answer{Code: http.StatusBadRequest, Body: "<ErrorResponse><Error><Code>Throttling</Code></Error></ErrorResponse>"}).RoundTrip(r)
	}
	action := form.Get("Action")
	if time.Now().Before(i.opens) {
		i.heard = append(i.heard, "refused")
		return (&awstest.Answer{Code: http.StatusBadRequest, Body: "<ErrorResponse><Error><Code>ValidationError</Code></Error></ErrorResponse>"}).RoundTrip(r)
	}
	i.heard = append(i.heard, action, form.Get("AutoScalingGroupName"), form.Get("LifecycleHookName"))
	if form.Get("LifecycleActionResult") == "ABANDON" {
		i.heard = append(i.heard, "abandoned")
	}
	return (&awstest.Answer{Code: http.StatusOK, Body: fmt.Sprintf("<%sResponse><%[1]sResult/></%[1]sResponse>", action)}).RoundTrip(r)
}

// scene is a node with a Watcher and two pods. A disruption budget can protect one of the pods.
type scene struct {
	*testing.T
	*instance
	*node.Base
	node     *node.Node
	launch   *Launch
	memory   etcd.Memory
	began    time.Time
	server   *kubetest.Server
	client   *kube.Client
	mu       sync.Mutex
	budget   bool                 // protects the pod "guarded"
	steps    []string             // what the server was told to do
	restarts atomic.Bool          // the agent is told to restart
	stopping atomic.Bool          // the machine shuts down
	unsaved  atomic.Bool          // the store lacks the last voter's writes
	behind   atomic.Bool          // the store lacks writes, and no member can leave
	slept    atomic.Int64         // nanoseconds that the machine was hibernated
	left     atomic.Pointer[bool] // the argument of Leave
	vacant   atomic.Bool          // the controller manager has no leader
}

func play(t *testing.T, lifecycle config.Lifecycle, story func(*scene)) {
	t.Helper()
	playAs(t, false, lifecycle, story)
}

func playAs(t *testing.T, isServer bool, lifecycle config.Lifecycle, story func(*scene)) {
	t.Helper()
	i := &instance{says: map[string]string{groupKey: "InService"}}
	clients := awstest.Clients(t, i)
	synctest.Test(t, func(t *testing.T) {
		s := &scene{T: t, instance: i, began: time.Now()}
		s.server, s.client = kubetest.New(t)
		s.server.Put(t, "api/v1/nodes/i-1", corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "i-1"}})
		for _, name := range []string{"free", "guarded"} {
			s.server.Put(t, "api/v1/namespaces/default/pods/"+name, corev1.Pod{Spec: corev1.PodSpec{NodeName: "i-1"}})
		}
		s.server.Refuse(func(r *http.Request) int {
			s.mu.Lock()
			defer s.mu.Unlock()
			if s.budget && strings.HasSuffix(r.URL.Path, "/guarded/eviction") {
				return http.StatusTooManyRequests
			}
			return 0
		})
		s.Base = node.New(t.TempDir(), "v1", nil, slog.New(slog.DiscardHandler), false)
		s.Recorder = status.NewRecorder(filepath.Join(t.TempDir(), "status.json"), "v1", s.Logger)
		ctx, stop := context.WithCancel(t.Context())
		s.Spawn = func(loop func(context.Context)) { s.Background.Go(func() { loop(ctx) }) }
		n := &node.Node{Inputs: &node.Inputs{Clients: clients, Config: config.Config{Lifecycle: lifecycle},
			Facts: facts.Facts{Instance: facts.Instance{ID: "i-1", Lifecycle: "spot"}, Tags: facts.Tags{All: map[string]string{aws.GroupTag: "minions"}}}},
			Want: &plan.Plan{Node: "i-1", Units: []plan.Unit{{Name: "kubelet.service"}}}}
		if isServer {
			n.Want.Etcd = []plan.Etcd{{Name: "main"}}
		}
		s.Units = systemd{stopping: &s.stopping}
		if err := s.Host.MkdirAll("/run/rekindle"); err != nil {
			t.Fatal(err)
		}
		w := &Watcher{Base: s.Base, cloud: n.Cloud(), settings: SettingsOf(n), Server: s.parts(), ReleaseAddress: s.step("release"),
			metadata: s.instance, clock: &clock{since: time.Now(), slept: func() time.Duration { return time.Duration(s.slept.Load()) }},
			client: func() (*kube.Client, error) { return s.client, nil }}
		w.RestartAgent, w.Stay = func() { s.restarts.Store(true) }, s.memory.Stay
		s.node, s.launch = n, &Launch{Base: s.Base, HoldBack: s.memory.HoldBack}
		s.Spawn(func(ctx context.Context) { s.launch.Run(ctx, n.Cloud(), lifecycle.LaunchHook, false) })
		s.Spawn(w.Run)
		s.Spawn(s.taintWhenCordoned)
		s.Spawn(func(ctx context.Context) {
			kube.Follow(ctx, s.client, kube.Nodes, "", "i-1", s.Logger, s.OwnNode.Set)
		})
		story(s)
		stop()
		s.Background.Wait()
		if err := s.Recorder.Close(); err != nil {
			t.Error(err)
		}
	})
}

// state returns whether the Node is cordoned, followed by the names of its pods.
func (s *scene) state() string {
	s.Helper()
	n, err := kube.Get[corev1.Node](s.Context(), s.client, kube.Nodes, "", "i-1")
	if err != nil {
		s.Fatal(err)
	}
	pods, err := kube.List[corev1.Pod](s.Context(), s.client, kube.Pods, "", metav1.ListOptions{})
	if err != nil {
		s.Fatal(err)
	}
	words := []string{}
	for _, p := range pods {
		words = append(words, " "+p.Name)
	}
	slices.Sort(words)
	return fmt.Sprint(n.Spec.Unschedulable) + strings.Join(words, "")
}

func (s *scene) protect(on bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.budget = on
}

func (s *scene) want(what, got, want string) {
	s.Helper()
	if got != want {
		s.Errorf("%s: %q, want %q", what, got, want)
	}
}

var hooks = config.Lifecycle{LaunchHook: "up", TerminationHook: "down", Drain: 10 * time.Minute}

// The launch hook is completed once, when the node is ready. Throttled requests are retried.
func TestLaunchHook(t *testing.T) {
	play(t, hooks, func(s *scene) {
		s.Recorder.Booting("")
		time.Sleep(80 * time.Second) // a heartbeat comes after 45 to 75 seconds
		s.want("booting", s.actions(), "RecordLifecycleActionHeartbeat minions up")
		s.instance.mu.Lock()
		s.fails = 20
		s.instance.mu.Unlock()
		s.Recorder.Ready()
		time.Sleep(10 * time.Minute)
		s.want("ready", s.actions(), "CompleteLifecycleAction minions up")
		s.want("the Node", s.state(), "false free guarded")
	})
}

// An instance that enters a warm pool completes its launch hook after fetching everything, and again when it goes into service.
func TestWarmPool(t *testing.T) {
	play(t, hooks, func(s *scene) {
		s.Recorder.Booting("")
		s.set(groupKey, "Warmed:Stopped")
		s.launch.completePoolHook(s.Context(), s.node.Cloud(), s.node.Config.Lifecycle.LaunchHook, s.instance)
		s.set(groupKey, "InService")
		s.want("fetched", s.actions(), "CompleteLifecycleAction minions up")
		s.Recorder.Ready()
		time.Sleep(10 * time.Second)
		s.want("ready", s.actions(), "CompleteLifecycleAction minions up")
	})
}

// Without hooks, the agent never calls Auto Scaling.
func TestNoHooks(t *testing.T) {
	play(t, config.Lifecycle{Drain: time.Minute}, func(s *scene) {
		s.Recorder.Ready()
		time.Sleep(10 * time.Minute)
		s.set(groupKey, "Terminated")
		time.Sleep(time.Minute)
		s.want("actions", s.actions(), "")
		s.want("the Node", s.state(), "true")
	})
}

// The termination hook is completed only when all pods are gone, so a disruption budget delays it.
func TestTermination(t *testing.T) {
	play(t, hooks, func(s *scene) {
		s.Recorder.Ready()
		time.Sleep(time.Minute)
		s.actions()
		s.protect(true)
		s.set(groupKey, "Terminated")
		time.Sleep(100 * time.Second)
		if heard := s.actions(); !strings.HasPrefix(heard, "RecordLifecycleActionHeartbeat minions down") || strings.Contains(heard, "Complete") {
			t.Errorf("actions: %s", heard)
		}
		s.want("the Node", s.state(), "true guarded")
		s.want("the steps before the drain", s.done(), "release")
		warned := slices.ContainsFunc(s.Recorder.Snapshot().Warnings, func(w status.Warning) bool { return w.Reason == reasons.InstanceEnding })
		waits := s.Recorder.Snapshot().Waits
		if !warned || len(waits) != 1 || !strings.Contains(waits[0].Last, "default/guarded") {
			t.Errorf("warned %t, waits %+v", warned, waits)
		}
		s.protect(false)
		time.Sleep(4 * drainEvery) // one round evicts, the next finds nothing left
		if heard := s.actions(); !strings.HasSuffix(heard, "CompleteLifecycleAction minions down") {
			t.Errorf("actions: %s", heard)
		}
		s.want("the Node", s.state(), "true")
		if !s.Ending.Load() {
			t.Error("other nodes do not hear that this one ends")
		}
	})
}

// With a pod that cannot be evicted, the drain ends at the configured timeout, or shortly before a spot instance terminates.
func TestDrainEnds(t *testing.T) {
	for _, c := range []struct {
		name  string
		key   string
		text  func() string
		takes time.Duration
	}{
		{"scale-in", groupKey, func() string { return "Terminated" }, hooks.Drain},
		{"spot", spotKey, func() string {
			return `{"action": "terminate", "time": "` + time.Now().Add(2*time.Minute).UTC().Format(time.RFC3339) + `"}`
		}, 2*time.Minute - shutdownReserve},
	} {
		t.Run(c.name, func(t *testing.T) {
			play(t, hooks, func(s *scene) {
				s.Recorder.Ready()
				s.protect(true)
				time.Sleep(time.Minute)
				s.set(c.key, c.text())
				time.Sleep(c.takes - 2*time.Second)
				if heard := s.actions(); strings.Contains(heard, "CompleteLifecycleAction minions down") {
					t.Errorf("completed early: %s", heard)
				}
				time.Sleep(2 * pollInterval)
				if heard := s.actions(); !strings.HasSuffix(heard, "CompleteLifecycleAction minions down") {
					t.Errorf("actions: %s", heard)
				}
				s.want("the Node", s.state(), "true guarded")
			})
		})
	}
}

// A notice that is withdrawn, as after a stop and a start, leaves no trace.
func TestNoticeWithdrawn(t *testing.T) {
	play(t, hooks, func(s *scene) {
		s.Recorder.Ready()
		s.set(groupKey, "Terminated")
		time.Sleep(time.Minute)
		s.want("the Node", s.state(), "true")
		s.set(groupKey, "InService")
		time.Sleep(time.Minute)
		s.want("the Node", s.state(), "false")
		if s.Ending.Load() {
			t.Error("other nodes still take this one for ending")
		}
		if all := s.Recorder.Snapshot().Warnings; len(all) > 0 {
			t.Errorf("%+v", all)
		}
	})
}

// A Node that was already cordoned stays cordoned when a notice is withdrawn.
func TestCordonedBefore(t *testing.T) {
	play(t, hooks, func(s *scene) {
		s.Recorder.Ready()
		if err := s.client.Patch(s.Context(), kube.Nodes, "", "i-1", map[string]any{"spec": map[string]any{"unschedulable": true}}, ""); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		s.set(groupKey, "Terminated")
		time.Sleep(time.Minute)
		s.set(groupKey, "InService")
		time.Sleep(time.Minute)
		s.want("the Node", s.state(), "true")
	})
}
