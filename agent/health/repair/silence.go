package repair

import (
	"context"
	"fmt"
	"maps"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/controlplane/nodecontroller"
)

const (
	// silentCheck stands in the record of replacements for the check of a node that cannot ask.
	silentCheck = "silent"
	// noticedAfter is how long a kubelet has been silent at least when Kubernetes says so (--node-monitor-grace-period).
	noticedAfter = 40 * time.Second
	// If more than one Node in commonShare is silent, and more than one at all, they have a common cause.
	commonShare = 5

	// returnWithin is how long nodes may take to answer again after an outage. More delays the replacement of one that has died in it.
	returnWithin = 90 * time.Second
	// askStoreEvery is how often a master with silent nodes checks the store. A shorter outage leaves the reports of nodes fresh.
	askStoreEvery = 20 * time.Second
)

// Silence says how a Replacer recognises a machine that hangs. All fields are required.
type Silence struct {
	After   time.Duration                                            // health.replaceAfter
	Gossips func(instance string) bool                               // its agent answers
	Reports func(ctx context.Context, instance string) (bool, error) // its agent writes to the store
	Warn    func(messages ...string)                                 // shows what happens to each silent instance
}

// silences has since when each instance has been silent. Only the time that this master has watched counts, so an outage of the API or a
// restore starts it anew.
type silences map[string]time.Time

// update notes the instances whose kubelet and agent are both silent, and forgets the others. An agent that answers asks for itself.
func (s silences) update(all map[string]*corev1.Node, gossips func(string) bool, now time.Time) {
	isSilent := func(id string) bool { return nodecontroller.IsSilent(all[id]) && !gossips(id) }
	maps.DeleteFunc(s, func(id string, _ time.Time) bool { return !isSilent(id) })
	for id := range all {
		if isSilent(id) && s[id].IsZero() {
			s[id] = now.Add(-noticedAfter)
		}
	}
}

// checkCause returns a refusal if so many of the Nodes are silent that this master may be the one that is cut off.
func (s silences) checkCause(nodes int) error {
	if len(s) > max(1, nodes/commonShare) {
		return refusal(fmt.Sprintf("%d of %d Nodes are silent, so the machines are not the cause", len(s), nodes))
	}
	return nil
}

// outages has the last times at which something other than a machine could explain its silence.
type outages struct {
	seen       time.Time // a common cause, or a store that does not answer
	askedStore time.Time
}

// noteOutage looks for an outage while instances are silent. Their time runs on meanwhile, so all would be due at its end.
func (r *Replacer) noteOutage(ctx context.Context, nodes int) {
	err := r.silent.checkCause(nodes)
	for id := range r.silent {
		if err == nil && time.Since(r.outages.askedStore) >= askStoreEvery {
			asking, cancel := context.WithTimeout(ctx, askStoreEvery)
			_, err = r.Silence.Reports(asking, id)
			cancel()
			r.outages.askedStore = time.Now()
		}
	}
	if err != nil {
		r.outages.seen = time.Now()
	}
}

// checkSilent returns a refusal unless an instance is silent for a reason that a new machine mends.
func (r *Replacer) checkSilent(ctx context.Context, id string, nodes int) error {
	if err := r.silent.checkCause(nodes); err != nil {
		return err
	}

	reports, err := r.Silence.Reports(ctx, id)
	switch {
	case err != nil:
		return err
	case reports:
		return refusal("it writes to the store, so it lives and is cut off: check its security groups and routes")
	case time.Since(r.outages.seen) < returnWithin:
		return refusal("an outage has only just ended, and it may still come back")
	}
	return nil
}
