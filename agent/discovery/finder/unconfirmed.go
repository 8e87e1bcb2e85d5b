package finder

import (
	"context"
	"maps"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"rekindle/agent/discovery/grant"
	"rekindle/internal/sleep"
)

const (
	// inquiryPause is the time between two looks at the unconfirmed claims, and how long a claim may be ahead of its grant. A shorter time
	// repairs a lost grant sooner, but makes nodes ask for grants that are on their way.
	inquiryPause = time.Second
	// maxInquiryBackoff is the longest time between two inquiries about a claim that stays unconfirmed.
	maxInquiryBackoff = 5 * time.Minute
	// inquiryTimePerNode lengthens the pause after an inquiry, whose state sync grows with the cluster.
	inquiryTimePerNode = 20 * time.Millisecond
	// noMasterInterval is how often a node reads the seeds while it knows no master, to notice the first.
	noMasterInterval = 10 * time.Minute
	// storeBurst is how many inquiries may read the store before they are limited to one in fallbackInterval. Any node can make claims,
	// and all nodes then inquire.
	storeBurst = 10
)

// inquiries schedules the search for evidence.
type inquiries map[grant.Unconfirmed]sleep.Pacer

// update takes the current unconfirmed claims, and returns those that are due. It schedules them again, ever more rarely.
func (q inquiries) update(unconfirmed []grant.Unconfirmed, now time.Time) (due []grant.Unconfirmed) {
	current := map[grant.Unconfirmed]bool{}
	for _, d := range unconfirmed {
		current[d] = true
		was, known := q[d]
		switch {
		case !known:
			q[d] = sleep.Pacer{Next: now.Add(inquiryPause)}
		case was.Due(now):
			was.Pause(now, inquiryPause, maxInquiryBackoff)
			q[d] = was
			due = append(due, d)
		}
	}
	maps.DeleteFunc(q, func(d grant.Unconfirmed, _ sleep.Pacer) bool { return !current[d] })
	return due
}

// inquireLoop looks for evidence of unconfirmed claims, and saves the evidence, until ctx ends.
func (f *finder) inquireLoop(ctx context.Context) {
	schedule, reads := inquiries{}, rate.NewLimiter(rate.Every(fallbackInterval), storeBurst)
	lastRead, hadKey := time.Now(), false
	for {
		_, changed, _ := f.Others.Get()
		if !hadKey && len(f.trusted()) > 0 { // the grants that came earlier could not be verified
			hadKey = true
			clear(schedule)
		}

		unconfirmed := f.relevantUnconfirmed()
		due := schedule.update(unconfirmed, time.Now())
		if len(due) > 0 && hadKey {
			f.catchUp(ctx)
			due = slices.DeleteFunc(f.relevantUnconfirmed(), func(d grant.Unconfirmed) bool { return schedule[d].Count == 0 })
		}
		reread := time.Since(lastRead) > noMasterInterval && !f.evidence().Strict()
		if (len(due) > 0 || reread) && reads.Allow() {
			lastRead = time.Now()
			if err := f.refreshListed(ctx, due); err != nil && ctx.Err() == nil {
				f.Logger.Info("cannot check other nodes' claims in the store", "error", err)
			}
		}
		f.book.Settle(f.look().heard())
		f.saveEvidence(ctx)

		if sleep.About(ctx, f.pauseAfter(len(due) > 0)) != nil {
			return
		}
		if len(unconfirmed) == 0 {
			select {
			case <-ctx.Done():
			case <-changed:
			case <-time.After(saveEvery):
			}
		}
	}
}

// relevantUnconfirmed returns the unconfirmed claims that matter to this node.
func (f *finder) relevantUnconfirmed() []grant.Unconfirmed {
	unconfirmed := f.look().unconfirmed
	if !f.settings.Kubelet {
		return slices.DeleteFunc(unconfirmed, func(d grant.Unconfirmed) bool { return d.Kind == grant.Network })
	}
	return unconfirmed
}

// catchUp fetches the grants that a peer has and this node has missed.
func (f *finder) catchUp(ctx context.Context) {
	g := f.currentGossip()
	if g == nil {
		return
	}
	if err := g.CatchUp(ctx); err != nil {
		f.Logger.Debug("cannot fetch a peer's grants", "error", err)
	}
}

func (f *finder) pauseAfter(inquired bool) time.Duration {
	peers, _, _ := f.Others.Get()
	if inquired {
		return max(inquiryPause, time.Duration(len(peers))*inquiryTimePerNode)
	}
	return inquiryPause
}
