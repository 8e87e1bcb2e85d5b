package peers

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// DefragPolicy defines when defragmentation is worth blocking a member.
type DefragPolicy struct {
	Spare int64         // minimum bytes to reclaim; 0: 100 MiB, negative: no minimum
	Share float64       // minimum fraction of the database size to reclaim; 0: 0.3
	Every time.Duration // minimum interval per member; 0: 24 h
	Only  string        // the one member that may be chosen; empty: any
	// Stall allows defragmentation while there is a learner, and at any database size with one or two voters, where it blocks all
	// writes. Without Stall, such small clusters wait until the database fills half of its quota.
	Stall bool
}

// Step is the defragmentation that is due.
type Step struct {
	Member    Health // the member to defragment; its Name is empty if none is due
	Successor uint64 // the member to transfer leadership to first; 0: no transfer
	Why       string
}

// NextDefrag chooses the follower with the most space to reclaim, or the leader if no follower is due. It chooses none unless all voters
// are healthy, because the others must form the quorum meanwhile. last holds when each member was last defragmented, by name, as far as
// this node knows. It is pure.
func NextDefrag(view View, all []Health, last map[string]time.Time, now time.Time, p DefragPolicy) Step {
	voters, why := healthyVoters(view, all, p.Stall)
	if why != "" {
		return Step{Why: why}
	}
	p.Spare, p.Share, p.Every = cmp.Or(p.Spare, 100<<20), cmp.Or(p.Share, 0.3), cmp.Or(p.Every, 24*time.Hour)
	var due []Health
	why = "no member would gain enough"
	for _, h := range voters {
		gain := h.DBSize - h.DBInUse
		switch {
		case p.Only != "" && h.Name != p.Only:
		case gain < max(p.Spare, int64(p.Share*float64(h.DBSize))):
		case now.Sub(last[h.Name]) < p.Every:
			why = h.Name + " was defragmented recently"
		case len(voters) < 3 && !p.Stall && (h.Quota <= 0 || h.DBSize < h.Quota/2):
			why = fmt.Sprintf("with %d voters it would stop all writes, and less than half of the quota is used", len(voters))
		default:
			due = append(due, h)
		}
	}
	if len(due) == 0 {
		return Step{Why: why}
	}
	leads := func(h Health) int {
		if h.IsLeader {
			return 1
		}
		return 0
	}
	step := Step{Member: slices.MinFunc(due, func(a, b Health) int {
		return cmp.Or(leads(a)-leads(b), cmp.Compare(b.DBSize-b.DBInUse, a.DBSize-a.DBInUse), strings.Compare(a.Name, b.Name))
	})}
	step.Why = fmt.Sprintf("%s would free %d of %d bytes", step.Member.Name, step.Member.DBSize-step.Member.DBInUse, step.Member.DBSize)
	if step.Member.IsLeader {
		step.Successor = successor(voters)
	}
	return step
}

// healthyVoters returns the health of all voters, or the reason why no member may be taken out of service now.
func healthyVoters(view View, all []Health, besideLearner bool) (voters []Health, why string) {
	for _, m := range view.Members {
		if m.Learner {
			if !besideLearner {
				return nil, m.Name + " is still a learner"
			}
			continue
		}
		at := slices.IndexFunc(all, func(h Health) bool { return h.ID == m.ID })
		if at < 0 {
			return nil, fmt.Sprintf("%s (%x) does not answer", m.Name, m.ID)
		}
		if problem := all[at].Problem(); problem != "" {
			return nil, all[at].Name + " " + problem
		}
		if len(voters) > 0 && all[at].Leader != voters[0].Leader {
			return nil, fmt.Sprintf("%s and %s do not agree on the leader", voters[0].Name, all[at].Name)
		}
		voters = append(voters, all[at])
	}
	if !slices.ContainsFunc(voters, func(h Health) bool { return h.IsLeader }) {
		return nil, "the leader is not among the listed voters"
	}
	return voters, ""
}
