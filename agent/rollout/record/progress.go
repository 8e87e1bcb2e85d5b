package record

import "time"

// Reasons for a wait that both the masters and the nodes give.
const (
	PausedText       = "roll-outs are paused: run `rekindle rollout resume`"
	ServersFirstText = "masters and etcd nodes go first"
)

// WindowText is the reason for a wait until rollout.window opens.
func WindowText(window string) string { return "changes are applied in the window " + window }

// State is how far a role or a kind is with the candidate.
type State string

// The states.
const (
	Stable   State = "stable"   // all nodes run the candidate
	Waiting  State = "waiting"  // no node has had a turn yet
	Trying   State = "trying"   // the first node has its turn
	Rolling  State = "rolling"  // a node is healthy with the candidate, and the others follow
	Held     State = "held"     // the window, rollout.mode or a pause holds the candidate
	Unusable State = "unusable" // a node cannot load, plan, fetch or boot the candidate
	Refused  State = "refused"  // a node went back
	Empty    State = "empty"    // no node of the role reports
	Untried  State = "untried"  // the kind has no node to try the candidate
)

// States lists all states of a role.
var States = []State{Stable, Waiting, Trying, Rolling, Held, Unusable, Refused, Empty}

// Progress describes a role or a kind for the operator.
type Progress struct {
	State      State     `json:"state"`
	Since      time.Time `json:"since"` // when State, Done or a role's turns last changed
	Done       int       `json:"done"`
	Waiting    int       `json:"waiting"`
	Unreported int       `json:"released,omitempty"` // nodes that have not reported what they run
	Next       []string  `json:"next,omitempty"`     // some of the nodes that wait
	Why        string    `json:"why,omitempty"`      // why they wait
}

// MaxNext limits Progress.Next.
const MaxNext = 10
