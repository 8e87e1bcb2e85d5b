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
	// silentCheck is the check's name in the record of replacements, for a node that is silent and so cannot ask.
	silentCheck = "silent"
	// noticedAfter is the least time that Kubernetes takes to report a silent kubelet (--node-monitor-grace-period).
	noticedAfter = 40 * time.Second
	// Silent Nodes have a common cause if there are at least two, and more than one in commonShare.
	commonShare = 5
)

// Silence says how a Replacer recognises a machine that hangs. All fields are required.
type Silence struct {
	After   time.Duration              // health.replaceAfter
	Gossips func(instance string) bool // the instance's agent answers gossip
	Posts   func() bool                // this master's own bulletins arrive in the store
	Warn    func(messages ...string)   // shows what happens to each silent instance
}

// silentSince records when each silent instance last answered. Only the time that this master has watched counts, so an outage of the API
// or a restore restarts the count.
type silentSince map[string]time.Time

// update records the instances whose kubelet and agent are both silent, and forgets the others. An agent that still answers asks for its
// replacement itself.
func (s silentSince) update(all map[string]*corev1.Node, gossips func(string) bool, now time.Time) {
	isSilent := func(id string) bool { return nodecontroller.IsSilent(all[id]) && !gossips(id) }
	maps.DeleteFunc(s, func(id string, _ time.Time) bool { return !isSilent(id) })
	for id := range all {
		if isSilent(id) && s[id].IsZero() {
			s[id] = now.Add(-noticedAfter)
		}
	}
}

// outage describes a common cause that may keep the silent instances from answering. It returns "" if there is none.
func (r *Replacer) outage(nodes int) string {
	switch {
	case len(r.silent) > max(1, nodes/commonShare): // this master itself may be cut off
		return fmt.Sprintf("%d of %d Nodes are silent, so the machines are not the cause", len(r.silent), nodes)
	case !r.Silence.Posts():
		return "the masters get no answer from the store, so they cannot see whether it writes there"
	}
	return ""
}

// dueAt returns when a silent instance is due for replacement. The count restarts after an outage, because nodes come back one after
// another, and their writes to the store have backed off to minutes.
func (r *Replacer) dueAt(id string) time.Time {
	return later(r.silent[id], r.lastOutage).Add(r.Silence.After)
}

// checkSigns returns a refusal if an instance's last bulletin shows that it lives, or that its disk must stay.
func (r *Replacer) checkSigns(ctx context.Context, id string, isSilent, isMaster bool) error {
	if !isSilent && !isMaster {
		return nil
	}
	sign, lives, err := r.LastSign(ctx, id)
	if err != nil {
		return err
	}

	if isSilent && lives {
		return refusal("it writes to the store, so the node runs but is cut off: check its security groups and routes")
	}
	if err := proof.Reported(sign.Bulletin, false); isMaster && err != nil {
		return refusal(err.Error())
	}
	return nil
}
