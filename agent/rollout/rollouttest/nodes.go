package rollouttest

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"strconv"
	"sync"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"rekindle/agent/controlplane/nodecontroller"
)

// Nodes implements masters.NodeAPI. The zero value has no Nodes. A Node that it has returned never changes.
type Nodes struct {
	// Blocked reports whether a disruption budget keeps pods on a Node. It may be nil.
	Blocked func(name string) bool

	mu     sync.Mutex
	all    map[string]*corev1.Node
	writes int
}

// Writes returns how often the Nodes have changed.
func (s *Nodes) Writes() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.writes
}

// Get returns a Node, or nil.
func (s *Nodes) Get(name string) *corev1.Node {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.all[name]
}

// All returns the Nodes by name.
func (s *Nodes) All() map[string]*corev1.Node {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.all)
}

// SetReady sets a Node's Ready condition, and registers the Node if it is new.
func (s *Nodes) SetReady(name string, master bool, ready corev1.ConditionStatus) {
	s.mu.Lock()
	defer s.mu.Unlock()
	was := s.all[name]
	if was != nil && was.Status.Conditions[0].Status == ready {
		return
	}

	n := cmp.Or(was.DeepCopy(), &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Annotations: map[string]string{}}})
	if master {
		n.Labels = map[string]string{nodecontroller.LabelControlPlane: ""}
	}
	n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: ready}}
	s.save(n)
}

// Delete removes a Node.
func (s *Nodes) Delete(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writes++
	delete(s.all, name)
}

// Patch merges annotations and spec.unschedulable. Like an API server, it refuses a patch for another resourceVersion.
func (s *Nodes) Patch(_ context.Context, name string, patch map[string]any) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.all[name].DeepCopy()
	if n == nil {
		return apierrors.NewNotFound(corev1.Resource("nodes"), name)
	}
	metadata, _ := patch["metadata"].(map[string]any)
	if version, has := metadata["resourceVersion"]; has && version != n.ResourceVersion {
		return apierrors.NewConflict(corev1.Resource("nodes"), name, errors.New("the object has been modified"))
	}

	annotations, _ := metadata["annotations"].(map[string]any)
	for key, value := range annotations {
		delete(n.Annotations, key)
		if text, isText := value.(string); isText {
			n.Annotations[key] = text
		}
	}
	if spec, has := patch["spec"].(map[string]any); has {
		n.Spec.Unschedulable = spec["unschedulable"] == true
	}
	s.save(n)
	return nil
}

// Drain implements masters.NodeAPI. Pods leave at once, unless they are blocked.
func (s *Nodes) Drain(_ context.Context, name string) string {
	if s.Blocked != nil && s.Blocked(name) {
		return "a disruption budget keeps shop/web"
	}
	return ""
}

func (s *Nodes) save(n *corev1.Node) {
	if s.all == nil {
		s.all = map[string]*corev1.Node{}
	}
	s.writes++
	n.ResourceVersion, s.all[n.Name] = strconv.Itoa(s.writes), n
}
