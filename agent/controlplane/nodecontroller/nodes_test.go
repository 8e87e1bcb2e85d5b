package nodecontroller

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"rekindle/agent/kube"
	"rekindle/agent/kube/kubetest"
)

// region fakes EC2's DescribeInstances.
type region struct {
	mu     sync.Mutex
	states map[string]types.InstanceStateName
	err    error
	asked  int
}

func (r *region) set(id string, state types.InstanceStateName) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.states[id] = state
}

func (r *region) describe(_ context.Context, in *ec2.DescribeInstancesInput, _ ...func(*ec2.Options)) (*ec2.DescribeInstancesOutput, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.asked++
	if r.err != nil {
		return nil, r.err
	}
	out := &ec2.DescribeInstancesOutput{Reservations: []types.Reservation{{}}}
	for _, id := range in.Filters[0].Values {
		if state := r.states[id]; state != "" {
			role, minion, zone := "rekindle:role", "minion", "cn-north-1a"
			out.Reservations[0].Instances = append(out.Reservations[0].Instances, types.Instance{InstanceId: &id, InstanceType: "m6i.large",
				State: &types.InstanceState{Name: state}, Placement: &types.Placement{AvailabilityZone: &zone}, Tags: []types.Tag{{Key: &role, Value: &minion}}})
		}
	}
	return out, nil
}

// scene is a fake cluster whose Nodes are managed by a Controller.
type scene struct {
	*testing.T
	server *kubetest.Server
	client *kube.Client
	ec2    *region
	mu     sync.Mutex
	silent map[string]bool
}

// play runs story against a running controller, in a synctest bubble.
func play(t *testing.T, story func(*scene)) {
	synctest.Test(t, func(t *testing.T) {
		s := &scene{T: t, ec2: &region{states: map[string]types.InstanceStateName{"i-05": "running"}}, silent: map[string]bool{}}
		s.server, s.client = kubetest.New(t)
		c := &Controller{Client: s.client, Logger: slog.New(slog.DiscardHandler),
			EC2: &EC2{Describe: s.ec2.describe, Self: "i-05", Region: "cn-north-1"},
			Silent: func() map[string]bool {
				s.mu.Lock()
				defer s.mu.Unlock()
				return maps.Clone(s.silent)
			}}
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { c.Run(ctx) })
		story(s)
		stop()
		running.Wait()
	})
}

// register creates a Node as a kubelet does.
func (s *scene) register(id string, ready bool) {
	s.ec2.set(id, "running")
	n := newNode(id, ready, taint(taintUninitialised, corev1.TaintEffectNoSchedule))
	n.Spec.ProviderID, n.CreationTimestamp.Time = "aws:///cn-north-1a/"+id, time.Now()
	n.Labels = map[string]string{"kept": "yes"}
	s.server.Put(s, "api/v1/nodes/"+id, n)
}

func (s *scene) node(id string) *corev1.Node {
	s.Helper()
	n, err := kube.Get[corev1.Node](s.Context(), s.client, kube.Nodes, "", id)
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		s.Fatal(err)
	}
	return n
}

func (s *scene) pod(name, node string) {
	s.server.Put(s, "api/v1/namespaces/default/pods/"+name, corev1.Pod{Spec: corev1.PodSpec{NodeName: node}, Status: corev1.PodStatus{Phase: corev1.PodRunning}})
}

func (s *scene) pods() string {
	all, err := kube.List[corev1.Pod](s.Context(), s.client, kube.Pods, "", metav1.ListOptions{})
	if err != nil {
		s.Fatal(err)
	}
	var names []string
	for _, p := range all {
		names = append(names, p.Name)
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

func TestNodeIsInitialisedWithinASecond(t *testing.T) {
	play(t, func(s *scene) {
		time.Sleep(10 * time.Second)
		s.register("i-0a", false)
		time.Sleep(time.Second)
		n := s.node("i-0a")
		if len(n.Spec.Taints) > 0 || n.Labels[corev1.LabelInstanceTypeStable] != "m6i.large" || n.Labels["kept"] != "yes" {
			t.Errorf("taints %v, labels %v", n.Spec.Taints, n.Labels)
		}
		if _, there := n.Labels["node-role.kubernetes.io/minion"]; !there || len(n.Status.Addresses) != 3 {
			t.Errorf("labels %v, addresses %v", n.Labels, n.Status.Addresses)
		}
	})
}

func TestCloudControllerInitialises(t *testing.T) {
	play(t, func(s *scene) {
		s.server.Put(t, "apis/coordination.k8s.io/v1/namespaces/kube-system/leases/"+cloudController,
			coordinationv1.Lease{Spec: coordinationv1.LeaseSpec{RenewTime: &metav1.MicroTime{Time: time.Now()}}})
		time.Sleep(cloudCacheTTLWaiting)
		s.register("i-0a", false)
		time.Sleep(30 * time.Second)
		if n := s.node("i-0a"); !uninitialised(n) || len(n.Status.Addresses) != 2 {
			t.Errorf("taints %v, addresses %v", n.Spec.Taints, n.Status.Addresses)
		}
		// The cloud controller stops, but its DaemonSet still exists.
		s.server.Put(t, "apis/apps/v1/namespaces/kube-system/daemonsets/aws-"+cloudController, metav1.PartialObjectMetadata{})
		time.Sleep(time.Minute)
		if !uninitialised(s.node("i-0a")) {
			t.Error("initialised although a cloud controller is installed")
		}
		time.Sleep(time.Minute)
		if uninitialised(s.node("i-0a")) {
			t.Error("not initialised although the cloud controller does not run")
		}
	})
}

func TestTerminated(t *testing.T) {
	play(t, func(s *scene) {
		s.register("i-0a", true)
		s.register("i-0b", true)
		s.pod("web", "i-0a")
		s.pod("other", "i-0b")
		time.Sleep(time.Minute)

		s.mu.Lock()
		s.silent["i-0a"], s.silent["i-0b"] = true, true // EC2 reports both as running
		s.mu.Unlock()
		time.Sleep(time.Hour)
		if s.node("i-0a") == nil || s.pods() != "other web" {
			t.Fatalf("a silent node: pods %s", s.pods())
		}
		s.ec2.set("i-0a", "shutting-down")
		time.Sleep(maxPollInterval + time.Second)
		if n := s.node("i-0a"); !hasTaint(n, taintShutdown) || s.pods() != "other web" {
			t.Errorf("shutting down: taints %v, pods %s", n.Spec.Taints, s.pods())
		}
		s.ec2.set("i-0a", "terminated")
		time.Sleep(minPollInterval + minPollInterval + time.Second)
		if s.node("i-0a") != nil || s.node("i-0b") == nil || s.pods() != "other" {
			t.Errorf("terminated: pods %s, asked %d times: %s", s.pods(), s.ec2.asked, s.server.Requests())
		}
	})
}

// A failed or unreliable EC2 lookup is no proof that an instance is gone.
func TestThrottled(t *testing.T) {
	play(t, func(s *scene) {
		s.register("i-0a", false)
		time.Sleep(time.Minute)
		s.ec2.mu.Lock()
		s.ec2.err, s.ec2.asked = errors.New("RequestLimitExceeded"), 0
		s.ec2.states["i-0a"] = "terminated"
		s.ec2.mu.Unlock()
		s.mu.Lock()
		s.silent["i-0a"] = true
		s.mu.Unlock()
		time.Sleep(time.Hour)
		if s.node("i-0a") == nil || s.ec2.asked > 70 || s.ec2.asked < 50 {
			t.Errorf("Node there: %t, asked %d times in an hour", s.node("i-0a") != nil, s.ec2.asked)
		}
		s.ec2.mu.Lock()
		s.ec2.err = nil
		delete(s.ec2.states, "i-05") // another account
		s.ec2.mu.Unlock()
		time.Sleep(time.Hour)
		if s.node("i-0a") == nil {
			t.Error("deleted by the word of an EC2 that does not know this instance")
		}
	})
}

// EC2 lookups for Nodes that registered at different times soon merge into batches.
func TestAsksTogether(t *testing.T) {
	play(t, func(s *scene) {
		const count = 150
		for i := range count {
			s.register(fmt.Sprintf("i-%04x", 0x1000+i), true)
			time.Sleep(3 * time.Second)
		}
		time.Sleep(sweepInterval)
		s.ec2.mu.Lock()
		s.ec2.asked = 0
		s.ec2.mu.Unlock()
		const sweeps = 3
		time.Sleep(sweeps * sweepInterval)
		s.ec2.mu.Lock()
		defer s.ec2.mu.Unlock()
		if most := 3 * sweeps; s.ec2.asked > most || s.ec2.asked < sweeps {
			t.Errorf("asked %d times in %d rounds about %d Nodes, want at most %d", s.ec2.asked, sweeps, count, most)
		}
	})
}
