package record

import (
	"cmp"
	"slices"
	"time"

	"rekindle/internal/human"
	"rekindle/internal/secret"
)

// NodeReport is what a node says about itself. A worker's report is only a claim.
type NodeReport struct {
	Role    string       `json:"role"`
	Pool    string       `json:"pool,omitempty"`
	Arch    string       `json:"arch,omitempty"`
	Runs    string       `json:"runs,omitempty"`   // the last publication that the node vouches for
	Booted  string       `json:"booted,omitempty"` // the publication with which the machine booted
	Down    bool         `json:"down,omitempty"`   // the node is not ready
	Held    Hold         `json:"held,omitempty"`   // why the node does not ask for a turn
	Why     string       `json:"why,omitempty"`    // the same, for people
	Request *Request     `json:"request,omitempty"`
	Refused *NodeRefusal `json:"refused,omitempty"`

	Unproved string        `json:"unproved,omitempty"` // the publication that the node runs, while its proof is pending
	Soaks    bool          `json:"soaks,omitempty"`    // the proof needs only time
	Skips    bool          `json:"skips,omitempty"`    // the node asks for a turn, and cannot start the probe's pod
	From     string        `json:"from,omitempty"`     // the publication that the node would go back to
	Left     []NodeRefusal `json:"left,omitempty"`     // refusals besides Refused
	Ending   bool          `json:"ending,omitempty"`   // its instance is about to stop

	// Leads records when a master began to manage the Nodes. It shows that the API works.
	Leads time.Time `json:"leads,omitzero"`
	// Seen is when the node last renewed a report in the store.
	Seen time.Time `json:"seen,omitzero"`
	// Queued is set while a server waits for the restart lock, with another cause than a publication.
	Queued bool `json:"queued,omitempty"`

	// The leading master adds what it sees in the node's Node, and in EC2.
	Unreported bool      `json:"-"` // its Node has no report: the Node is new, or no agent runs there
	Silent     bool      `json:"-"` // a worker's kubelet has stopped reporting, or gossip has lost a server
	Began      time.Time `json:"-"` // when the node was told to restart; zero while it waits or is drained
	Draining   string    `json:"-"` // what its drain waits for; "" unless it is drained
	Zone       string    `json:"-"`
	Off        bool      `json:"-"` // its instance does not run
}

// Kind returns the node's kind.
func (r NodeReport) Kind() Kind { return Kind{Role: r.Role, Pool: r.Pool, Arch: r.Arch} }

// Took returns the publication that the node runs, proved or not. It is "" while the node boots.
func (r NodeReport) Took() string { return cmp.Or(r.Unproved, r.Runs) }

// Counts reports whether a roll-out waits for the node. A node that is switched off takes its turn when it is back.
func (r NodeReport) Counts() bool { return !r.Silent && !r.Unreported }

// Refusals returns all refusals of the node.
func (r NodeReport) Refusals() []NodeRefusal {
	if r.Refused == nil {
		return r.Left
	}
	return append(slices.Clip(r.Left), *r.Refused)
}

// WhyRefused returns why the node has gone back from a publication, or "".
func (r NodeReport) WhyRefused(id string) string {
	for _, v := range r.Refusals() {
		if v.Publication == id {
			return v.Why
		}
	}
	return ""
}

// Hold is a reason on the node for not taking the candidate.
type Hold string

// The holds.
const (
	HoldWindow   Hold = "window"   // rollout.window is closed
	HoldRestart  Hold = "restart"  // rollout.mode is restart
	HoldUnusable Hold = "unusable" // the node cannot load, plan, fetch or boot the candidate
)

// Limits on what a report may add to the record, in bytes.
const (
	MaxText = 900
	maxName = 63
)

// Bounded returns the report with its texts on one line, without secrets, and cut to their limits.
func (r NodeReport) Bounded() NodeReport {
	clean := func(text string, limit int) string {
		if text == "" {
			return ""
		}
		return human.Truncate(human.OneLine(secret.Mask(text)), limit)
	}

	r.Role, r.Runs, r.Booted, r.Why = clean(r.Role, maxName), clean(r.Runs, maxName), clean(r.Booted, maxName), clean(r.Why, MaxText)
	r.Pool, r.Arch, r.Unproved, r.From = clean(r.Pool, maxName), clean(r.Arch, maxName), clean(r.Unproved, maxName), clean(r.From, maxName)
	r.Draining, r.Left = clean(r.Draining, MaxText), slices.Clone(r.Left[:min(len(r.Left), MaxRejected)])
	for i, v := range r.Left {
		r.Left[i] = NodeRefusal{Publication: clean(v.Publication, maxName), Why: clean(v.Why, MaxText)}
	}

	if r.Request != nil {
		request := *r.Request
		request.What, request.Publication = clean(request.What, MaxText), clean(request.Publication, maxName)
		r.Request = &request
	}
	if r.Refused != nil {
		r.Refused = &NodeRefusal{Publication: clean(r.Refused.Publication, maxName), Why: clean(r.Refused.Why, MaxText)}
	}
	return r
}
