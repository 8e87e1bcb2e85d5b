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
	// doubtPause is the time between two looks at the unconfirmed claims, and how long a claim may be ahead of its grant. A shorter time
	// repairs a lost grant sooner, but makes nodes ask for grants that are on their way.
	doubtPause = time.Second
	// maxDoubtBackoff is the longest time between two inquiries about a claim that stays unconfirmed.
	maxDoubtBackoff = 5 * time.Minute
	// inquiryTimePerNode lengthens the pause after an inquiry, whose state sync grows with the cluster.
	inquiryTimePerNode = 20 * time.Millisecond
	// noMasterInterval is how often a node reads the seeds while it knows no master, to notice the first.
	noMasterInterval = 10 * time.Minute
	// storeBurst is how many inquiries may read the store before they are limited to one in fallbackInterval. Any node can cause doubts,
	// and all nodes then inquire.
	storeBurst = 10
)

// inquiries schedules the search for evidence.
type inquiries map[grant.Doubt]sleep.Pacer

// update takes the current doubts, and returns those that are due. It schedules them again, ever more rarely.
func (q inquiries) update(doubts []grant.Doubt, now time.Time) (due []grant.Doubt) {
	current := map[grant.Doubt]bool{}
	for _, d := range doubts {
		current[d] = true
		was, known := q[d]
		switch {
		case !known:
			q[d] = sleep.Pacer{Next: now.Add(doubtPause)}
		case was.Due(now):
			was.Pause(now, doubtPause, maxDoubtBackoff)
			q[d] = was
			due = append(due, d)
		}
	}
	maps.DeleteFunc(q, func(d grant.Doubt, _ sleep.Pacer) bool { return !current[d] })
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

		doubts := f.relevantDoubts()
		due := schedule.update(doubts, time.Now())
		if len(due) > 0 && hadKey {
			f.catchUp(ctx)
			due = slices.DeleteFunc(f.relevantDoubts(), func(d grant.Doubt) bool { return schedule[d].Count == 0 })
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
		if len(doubts) == 0 {
			select {
			case <-ctx.Done():
			case <-changed:
			case <-time.After(saveEvery):
			}
		}
	}
}

// relevantDoubts returns the unconfirmed claims that matter to this node.
func (f *finder) relevantDoubts() []grant.Doubt {
	doubts := f.look().doubts
	if !f.settings.Kubelet {
		return slices.DeleteFunc(doubts, func(d grant.Doubt) bool { return d.Kind == grant.Network })
	}
	return doubts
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
		return max(doubtPause, time.Duration(len(peers))*inquiryTimePerNode)
	}
	return doubtPause
}
