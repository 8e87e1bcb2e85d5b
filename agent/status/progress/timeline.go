// Package progress lets long-running code report timed steps, which form the timeline of a boot, and what it is waiting for. The
// receivers of these reports are passed in the context.
package progress

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"rekindle/internal/human"
	"rekindle/internal/secret"
)

// Span is one timed step of a boot. Its JSON form is part of nodes/<instance-id>/boot.json.
//
// The methods are safe for concurrent use and for a nil Span, so that a package may be called without a timeline.
type Span struct {
	Name     string    `json:"name"`               // the step's name
	Start    time.Time `json:"start"`              // when it began
	End      time.Time `json:"end,omitzero"`       // when it ended; absent while it runs
	Bytes    int64     `json:"bytes,omitempty"`    // bytes that it transferred over the network
	Attempts int       `json:"attempts,omitempty"` // how many tries it took
	Error    string    `json:"error,omitempty"`    // its error, if it failed
	Steps    []*Span   `json:"steps,omitempty"`    // its own steps

	tree *sync.Mutex // one lock for the whole tree: spans are few and their updates are short
}

// Timeline is the root span of one boot.
type Timeline struct {
	Root *Span

	Identity Identity  // the booting node; use Identify to set it while steps run
	Taken    time.Time // when the snapshot was taken; zero in a live timeline
}

// NewTimeline starts the clock of a boot.
func NewTimeline(name string, start time.Time) *Timeline {
	return &Timeline{Root: &Span{Name: name, Start: start, tree: new(sync.Mutex)}}
}

// Identify sets the node's identity once it is known.
func (tl *Timeline) Identify(id Identity) {
	tl.Root.lock()
	defer tl.Root.unlock()
	tl.Identity = id
}

type spanKey struct{}

// WithTimeline makes tl the parent of the steps that are begun under the returned context.
func WithTimeline(ctx context.Context, tl *Timeline) context.Context {
	return context.WithValue(ctx, spanKey{}, tl.Root)
}

// Step begins a step below the one that ctx carries. The caller ends it: defer func() { span.Done(err) }().
// Without a timeline in ctx the span is nil, and all its methods do nothing.
func Step(ctx context.Context, name string) (context.Context, *Span) {
	parent, _ := ctx.Value(spanKey{}).(*Span)
	if parent == nil {
		return ctx, nil
	}
	span := &Span{Name: name, Start: time.Now(), tree: parent.tree}
	parent.lock()
	parent.Steps = append(trimRepeats(parent.Steps, name), span)
	parent.unlock()
	return context.WithValue(ctx, spanKey{}, span), span
}

// maxRepeats limits how many sibling steps with the same name are kept, besides the latest. A boot may poll every few seconds for a day.
const maxRepeats = 20

// trimRepeats makes room for another step with this name. The bytes of the dropped step are added to the previous one, so that the
// boot's total stays correct.
func trimRepeats(steps []*Span, name string) []*Span {
	count, before, last := 0, 0, 0
	for i, s := range steps {
		if s.Name == name {
			count, before, last = count+1, last, i
		}
	}
	if count <= maxRepeats || steps[last].End.IsZero() {
		return steps
	}
	steps[before].Bytes = steps[before].Total() + steps[last].Total()
	return slices.Delete(steps, last, last+1)
}

// Current returns the innermost step of ctx, or nil.
func Current(ctx context.Context) *Span {
	span, _ := ctx.Value(spanKey{}).(*Span)
	return span
}

// Done ends the step and records err, if any. Only the first call has an effect.
func (s *Span) Done(err error) {
	s.change(func() {
		if !s.End.IsZero() {
			return
		}
		s.End = time.Now()
		if err != nil {
			s.Error = secret.Mask(err.Error())
		}
	})
}

// AddBytes counts bytes that the step moved over the network.
func (s *Span) AddBytes(n int64) { s.change(func() { s.Bytes += n }) }

// Attempt counts one try of the step's work.
func (s *Span) Attempt() { s.change(func() { s.Attempts++ }) }

func (s *Span) change(edit func()) {
	if s != nil {
		s.lock()
		defer s.unlock()
		edit()
	}
}

// lock locks the tree. Decoded and literal spans have no mutex, because no steps run below them.
func (s *Span) lock() {
	if s.tree != nil {
		s.tree.Lock()
	}
}

func (s *Span) unlock() {
	if s.tree != nil {
		s.tree.Unlock()
	}
}

// Total returns the bytes transferred by a step and its children, whether the step or the children counted them. The step must be done,
// or come from a Snapshot.
func (s *Span) Total() int64 {
	var below int64
	for _, step := range s.Steps {
		below += step.Total()
	}
	return max(s.Bytes, below)
}

// Identity identifies this node. Unknown fields are empty.
type Identity struct {
	Cluster   string `json:"cluster,omitempty"`   // the cluster's name
	Role      string `json:"role,omitempty"`      // `master`, `minion`, `loadbalancer`, `etcd` or your own
	Instance  string `json:"instance,omitempty"`  // the EC2 instance ID
	Node      string `json:"node,omitempty"`      // the name of its Kubernetes Node
	Zone      string `json:"zone,omitempty"`      // its availability zone
	Region    string `json:"region,omitempty"`    // its region
	Partition string `json:"partition,omitempty"` // its partition, such as `aws`, `aws-cn` or `aws-us-gov`
}

// Title formats the identity for a headline: "master i-0123456789abcdef0 (prod, eu-west-1a)".
func (id Identity) Title() string {
	place := human.List(id.Cluster, id.Zone)
	return human.OneLine(cmp.Or(human.Join(" ", id.Role, id.Instance), "node") + human.When(place != "", " ("+place+")"))
}
