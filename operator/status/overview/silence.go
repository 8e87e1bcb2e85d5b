package overview

import (
	"fmt"
	"slices"
	"time"

	"rekindle/agent/health/bulletin"
	"rekindle/agent/node/peer"
	"rekindle/agent/status/reasons"
	"rekindle/internal/human"
)

const (
	// silentAfter is how long a server without a bulletin may give no sign of life. It renews its entry in the roll-out record every
	// two minutes.
	silentAfter = 6 * time.Minute
	// togetherFor is how long masters that fell silent together are not taken for down. An outage of the store looks the same.
	togetherFor = 6 * time.Minute
)

// lasts returns how long a server may give no sign of life. An unsupported agent posts rarely, and must not look dead for that.
func (p Posted) lasts() time.Duration {
	if p.Status == nil || !p.Pulses() {
		return silentAfter
	}
	return p.Lasts()
}

// age returns how old a date was when the bulletins were listed, so that a slow read makes no server silent.
func (r Records) age(date, now time.Time) time.Duration {
	if !r.Listed.IsZero() {
		now = r.Listed.Add(r.ClockAhead)
	}
	return now.Sub(date)
}

// fresh reports whether a bulletin shows that its agent runs now.
func (r Records) fresh(p Posted, now time.Time) bool {
	return p.Pulses() && r.age(p.At, now) <= p.Lasts()
}

// countsOn reports whether a lineage has a member on an instance that is not marked as lost.
func (r Records) countsOn(id string) bool {
	return slices.ContainsFunc(r.Etcd, func(e EtcdRecords) bool { return e.Record.CountsOn(id) })
}

// serves reports whether the node says that its API server answers.
func (n Node) serves() bool { return n.reports() && (n.API == peer.Healthy || n.API == peer.Leaving) }

// whyDown returns why no master serves, or "" if one may.
func (o *Overview) whyDown() string {
	if len(o.Masters) == 0 {
		return "no master has come up: see docs/guides/troubleshoot.md, \"A node does not join\""
	}
	if slices.ContainsFunc(o.Masters, func(m Node) bool { return m.serves() || m.State == Unknown && m.Role != "etcd" }) {
		return ""
	}
	return "no master serves: see docs/guides/troubleshoot.md, \"The API is down\""
}

// silentMasters returns the last signs of life of the silent masters with an API server, oldest first.
func (o *Overview) silentMasters() (seen []time.Time) {
	for _, m := range o.Masters {
		if m.State == Silent && m.API != "" {
			seen = append(seen, m.Seen)
		}
	}
	slices.SortFunc(seen, time.Time.Compare)
	return seen
}

// lateBy is how late a bulletin is on a master that is well.
const lateBy = 5 * time.Second

// whyItMayServe returns evidence that the API may serve although no master says so, or "". A master also falls silent if only its
// agent or its route to the store fails.
func (o *Overview) whyItMayServe(r Records) string {
	seen := o.silentMasters()
	if len(seen) == 0 {
		return ""
	}
	first, last := seen[0], seen[len(seen)-1]
	lasts := slices.Min(r.serverLasts())

	missed := last.Add(bulletin.ServerInterval + lateBy) // a master that hangs stores deltas until its next bulletin is due
	for _, e := range r.Etcd {
		if e.Cluster == "main" && e.Reach != nil && e.Reach.Deltas > 0 && e.Reach.Until.After(missed) && r.age(e.Reach.Until, o.At) <= lasts {
			return "no master reports, but etcd's writes still reach the store, so the API probably serves"
		}
	}

	others := slices.ContainsFunc(o.Masters, Node.reports)
	together := len(seen) > 1 && last.Sub(first) < lasts && r.age(last, o.At) < togetherFor
	if together && !others && o.cutOffNodes(r) == 0 {
		return "the masters fell silent together, as they do when they cannot reach the store, so the API may serve: try kubectl"
	}
	return ""
}

func (r Records) serverLasts() (all []time.Duration) {
	for _, p := range r.Servers {
		all = append(all, p.lasts())
	}
	return all
}

// cutOffNodes returns how many nodes report now that the API does not answer them.
func (o *Overview) cutOffNodes(r Records) (count int) {
	for _, p := range r.Troubles {
		if _, server := r.Servers[p.Instance]; !server && p.Status.Reason == reasons.APIServerSilent && o.At.Sub(p.At) <= p.Lasts() {
			count++
		}
	}
	return count
}

// judgeAPI reports whether the API is down, and puts the reason first among the problems.
func (o *Overview) judgeAPI(r Records) (down bool) {
	why := o.whyDown()
	if why == "" || r.Partial {
		return false
	}
	if why := o.whyItMayServe(r); why != "" {
		o.Problems = slices.Insert(o.Problems, 0, why)
		return false
	}

	first := []string{why}
	switch count := o.cutOffNodes(r); {
	case count > 0:
		first = append(first, fmt.Sprintf("%s that the API does not answer", human.Count(count, "node confirms", "nodes confirm")))
	case len(o.silentMasters()) > 0:
		first = append(first, "a silent master may still serve, if only its agent or its route to the store has failed: try kubectl")
	}
	if at := r.closed(); !at.IsZero() && len(r.Refreshes) == 0 {
		o.Notes = append(o.Notes, "the last master stopped in order at "+human.Time(at)+", so the cluster may be asleep; only Auto Scaling can tell")
	}
	o.Problems = slices.Concat(first, o.Problems)
	return true
}
