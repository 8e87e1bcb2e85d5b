package condemned

import (
	"time"

	"rekindle/agent/health/bulletin"
)

const (
	// silentFor is how long a condemned machine must be silent. This time adds to an outage. With less, an agent that restarts behind a
	// wrong security group could have its drain cut short.
	silentFor = 45 * time.Second
	// storeWorksFor is how far this master's own bulletin must advance during that silence: two writes.
	storeWorksFor = 30 * time.Second
	// longestGap is the longest pause between two observations, or between two writes of this master. After a longer pause the silence
	// starts again, because this master may be the first node to write after an outage of the store.
	longestGap = 30 * time.Second
)

// observation describes a condemned instance at one moment.
type observation struct {
	at      time.Time // by this master's clock
	stopped bool      // EC2 says so; the fields below then do not count

	answers  bool // to gossip, or on a port
	member   bool // the instance has a member of etcd
	sign     bulletin.Sign
	storeNow time.Time // see bulletin.Now
}

// verdict is what the observations so far say about an instance.
type verdict int

const (
	alive     verdict = iota // the instance keeps its grace period
	unknown                  // its agent gives no sign of life while it ends, so it keeps its grace too
	suspected                // the instance is silent, but not for long enough
	dead
)

// watch follows one instance. The zero value has seen no silence.
type watch struct {
	first, last observation // of the present silence
}

// see adds an observation, and returns the verdict.
func (w *watch) see(s observation) verdict {
	isServer := s.member || s.sign.NodeCounts != nil
	switch {
	case s.stopped:
		return dead
	case s.answers:
		*w = watch{}
		return alive
	case isServer && !s.sign.Pulses():
		*w = watch{}
		return unknown
	}

	interrupted := s.at.Sub(w.last.at) > longestGap || s.storeNow.Sub(w.last.storeNow) > longestGap // also true at the first observation
	if interrupted || !s.sign.At.Equal(w.last.sign.At) {
		w.first = s
	}
	w.last = s

	long := s.at.Sub(w.first.at) >= silentFor && s.storeNow.Sub(w.first.storeNow) >= storeWorksFor
	switch {
	case s.sign.Holds(s.storeNow):
		return alive
	case long:
		return dead
	}
	return suspected
}
