package machine

// cause says why a plan is applied.
type cause int

const (
	causeBoot cause = iota
	causeResync
	causeTurn
	causeWayBack
)

// Boot describes a boot attempt that has loaded its publication.
type Boot struct {
	StoreAnswered bool // the attempt has read the newest manifest
	OnlyAgent     bool // the machine runs a publication already, and only the agent starts
	OnTrial       bool // the node has not accepted the publication yet
	GoesBack      bool // the node leaves a publication that has failed
}

// occasion describes one apply.
type occasion struct {
	cause cause
	boot  Boot // set for causeBoot
}

// inTurn reports whether the apply is part of a turn. The trial then waits for the etcd members, and the apply does not.
func (o occasion) inTurn() bool { return o.cause == causeTurn || o.cause == causeWayBack }
