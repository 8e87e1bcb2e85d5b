package memory

import (
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/rollout/record"
)

// Trial is a node's attempt to run a publication.
type Trial struct {
	assets.Publication
	Phase         Phase           `json:"phase"`
	Request       *record.Request `json:"request,omitempty"`   // for the trial's turn; nil after a pass
	Exempt        []string        `json:"exempt,omitempty"`    // the components that failed before
	Excused       []string        `json:"excused,omitempty"`   // those that an outage made fail; they count after a pass
	Limit         time.Duration   `json:"limit"`               // how long a component may fail
	Starts        int             `json:"starts,omitempty"`    // how often the agent has started with it
	Second        bool            `json:"second,omitempty"`    // the first attempt was inconclusive
	Why           string          `json:"why,omitempty"`       // the node's refusal
	Touches       []string        `json:"touches,omitempty"`   // see Change
	MovesData     bool            `json:"movesData,omitempty"` // see Change
	CertainBefore []string        `json:"hopeless,omitempty"`  // the components whose failure was certain before
	Ran           []string        `json:"ran,omitempty"`       // the probes that could run before; any other may be skipped
	Lost          []string        `json:"lost,omitempty"`      // the probes that ran only earlier; the proof waits for them
	Soak          time.Duration   `json:"soak,omitempty"`      // rollout.soak, if the node is the first of its kind
	Until         time.Time       `json:"until,omitzero"`      // the way back lasts at least until then
	// Suspicion becomes the refusal if the node is healthy again before CureBy, which shows that going back was the cure.
	Suspicion string    `json:"suspicion,omitempty"`
	CureBy    time.Time `json:"verdict,omitzero"`
	// GivenUp is set if the node went back because etcd could not spare it. Such an attempt is no evidence about the publication.
	GivenUp bool `json:"givenUp,omitempty"`
	// Unlocked is set if a running server goes back without the servers' lock. The server then takes the lock for each restart.
	Unlocked bool `json:"unlocked,omitempty"`
	// Served is set once etcd has worked with the publication. A new minor version may have changed its data by then.
	Served bool `json:"served,omitempty"`
}

// Phase is the stage of a Trial.
type Phase string

// The phases. A trial ends when its publication is stable and wayBackFor has passed, or when the node takes another one.
const (
	PhaseTrying    Phase = "trying"    // the node runs the publication, in its turn
	PhasePassed    Phase = "passed"    // the node was healthy, and still goes back if that changes
	PhaseReturning Phase = "returning" // the node goes back, in its turn
	PhaseReturned  Phase = "returned"  // the node is back; without a refusal it tries once more
)

// PendingProof says what a node has yet to see before it vouches for the publication that it runs.
type PendingProof struct {
	Proved string   `json:"proved,omitempty"` // the publication that the node vouches for meanwhile
	Owes   []string `json:"owes,omitempty"`   // components that have not worked since they changed
	Boot   bool     `json:"boot,omitempty"`   // the node owes every component that a ready node needs

	Soak  time.Duration `json:"soak,omitempty"` // how long the components must work
	Until time.Time     `json:"until,omitzero"` // when the soak is over

	Ran []string `json:"ran,omitempty"` // the probes that have run since Proved, and so must not be skipped now
}
