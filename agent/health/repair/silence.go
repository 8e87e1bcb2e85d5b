package repair

import (
	"context"
	"fmt"
	"maps"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/health/proof"
)

const (
	// silentCheck stands in the record of replacements for the check of a node that cannot ask.
	silentCheck = "silent"
	// noticedAfter is how long a kubelet has been silent at least when Kubernetes says so (--node-monitor-grace-period).
	noticedAfter = 40 * time.Second
	// If more than one Node in commonShare is silent, and more than one at all, they have a common cause.
	commonShare = 5
)

// Silence says how a Replacer recognises a machine that hangs. All fields are required.
type Silence struct {
	After   time.Duration              // health.replaceAfter
	Gossips func(instance string) bool // its agent answers
	Posts   func() bool                // this master's own bulletins arrive in the store
	Warn    func(messages ...string)   // shows what happens to each silent instance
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

// outage returns what, other than their machines, may keep the silent instances from answering. It returns "" if nothing does.
func (r *Replacer) outage(nodes int) string {
	switch {
	case len(r.silent) > max(1, nodes/commonShare): // this master may be the one that is cut off
		return fmt.Sprintf("%d of %d Nodes are silent, so the machines are not the cause", len(r.silent), nodes)
	case !r.Silence.Posts():
		return "the masters get no answer from the store, so they cannot see whether it writes there"
	}
	return ""
}

// dueAt returns when a silent instance is due for replacement. Its time starts anew after an outage, because nodes come back one after
// another, and their writes to the store have backed off to minutes.
func (r *Replacer) dueAt(id string) time.Time {
	return later(r.silent[id], r.lastOutage).Add(r.Silence.After)
}

// checkSigns returns a refusal if an instance's last bulletin speaks against its replacement.
func (r *Replacer) checkSigns(ctx context.Context, id string, isSilent, isMaster bool) error {
	if !isSilent && !isMaster {
		return nil
	}
	sign, lives, err := r.LastSign(ctx, id)
	if err != nil {
		return err
	}

	if isSilent && lives {
		return refusal("it writes to the store, so it lives and is cut off: check its security groups and routes")
	}
	if err := proof.Reported(sign.Bulletin, false); isMaster && err != nil {
		return refusal(err.Error())
	}
	return nil
}
