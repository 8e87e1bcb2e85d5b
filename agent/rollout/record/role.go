package record

import "time"

// Role has the turns of one role's nodes, and sums up its kinds for the add-ons.
type Role struct {
	Server bool   `json:"server,omitempty"`
	Stable string `json:"stable,omitempty"` // the last publication that was stable for all its kinds; it never moves back
	Booted string `json:"booted,omitempty"` // the last stable publication that a machine has also booted

	Turns     map[string]Turn `json:"turns,omitempty"`     // by node
	Tried     []string        `json:"tried,omitempty"`     // nodes that took the candidate in a turn, and were healthy
	Lost      int             `json:"lost,omitempty"`      // nodes that vanished during such a turn
	Restarted int             `json:"restarted,omitempty"` // nodes that ended a turn for another cause, in the current series

	// Storage is versions.StorageOf the stable publication, in a role with an API server.
	Storage string `json:"storage,omitempty"`

	Inconclusive []string             `json:"inconclusive,omitempty"` // nodes that took the candidate in a turn, and were as sick as before
	Unrecovered  map[string]time.Time `json:"troubled,omitempty"`     // when each node was first found unhealthy after its turn
	Deferred     map[string]time.Time `json:"deferred,omitempty"`     // when a node gave its turn up, because its drain did not end

	Progress
}

// Turn is a node's permission to disturb what runs on it.
type Turn struct {
	Publication string    `json:"of,omitempty"` // the publication; "" for a restart with another cause
	Since       time.Time `json:"since"`
	// Silent is set if the node may have been dead already when it got the turn: it was down, or another server has granted the
	// turn.
	Silent bool `json:"silent,omitempty"`
	// First is set if no node of its kind had proved the publication.
	First bool `json:"first,omitempty"`
	// Yields is set while the masters take the turn back from a node that cannot be drained.
	Yields bool `json:"yields,omitempty"`
}
