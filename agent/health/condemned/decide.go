package condemned

import (
	"time"

	"rekindle/agent/health/bulletin"
)

const (
	// silentFor is how long a condemned machine must be silent. It adds to an outage. With less, the restart of an agent behind a wrong
	// security group could cut its drain short.
	silentFor = 45 * time.Second
	// storeWorksFor is how far this master's own bulletin must have advanced meanwhile: by two writes.
	storeWorksFor = 30 * time.Second
	// longestGap is the longest pause between two looks, or two of this master's writes, that leaves a silence unbroken. After an outage of
	// the store, this master may be the first to write again.
	longestGap = 30 * time.Second
)

// sight is one complete look at a condemned instance.
type sight struct {
	at      time.Time // by this master's clock
	stopped bool      // EC2 says so; the fields below then do not count

	answers  bool // to gossip, or on a port
	member   bool // it has a member of etcd
	sign     bulletin.Sign
	storeNow time.Time // see bulletin.Now
}

// verdict is what follows from the looks so far.
type verdict int

const (
	alive     verdict = iota // it keeps its grace
	unknown                  // its agent gives no sign of life while it ends, so it keeps its grace too
	suspected                // it is silent, but not for long enough
	dead
)

// watch follows one instance. The zero value has seen no silence.
type watch struct {
	first, last sight // of the present silence
}

// see takes a look into account.
func (w *watch) see(s sight) verdict {
	isServer := s.member || s.sign.Census != nil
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

	interrupted := s.at.Sub(w.last.at) > longestGap || s.storeNow.Sub(w.last.storeNow) > longestGap // also at the first look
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
