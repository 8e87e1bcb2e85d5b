package rollout

import (
	"cmp"
	"slices"
	"time"

	"rekindle/internal/human"
	"rekindle/internal/log"
)

// Report is what a node says about itself. Unless a server wrote it, it is a claim.
type Report struct {
	Role    string   `json:"role"`
	Pool    string   `json:"pool,omitempty"`
	Arch    string   `json:"arch,omitempty"`
	Runs    string   `json:"runs,omitempty"`   // the last publication that it vouches for
	Booted  string   `json:"booted,omitempty"` // the publication with which the machine booted
	Down    bool     `json:"down,omitempty"`   // it is not ready
	Held    Hold     `json:"held,omitempty"`   // why it does not ask for a turn
	Why     string   `json:"why,omitempty"`    // the same, for people
	Request *Request `json:"request,omitempty"`
	Refused *Verdict `json:"refused,omitempty"`

	Unproved string    `json:"unproved,omitempty"` // the publication that it runs, if it cannot vouch for that yet
	Soaks    bool      `json:"soaks,omitempty"`    // only time is missing for that
	Skips    bool      `json:"skips,omitempty"`    // it asks for a turn, and cannot start the probe's pod
	From     string    `json:"from,omitempty"`     // the publication that it would go back to
	Left     []Verdict `json:"left,omitempty"`     // refusals besides Refused
	Ending   bool      `json:"ending,omitempty"`   // its instance is about to stop

	// Leads is since when a master has been managing the Nodes, which shows that the API works.
	Leads time.Time `json:"leads,omitzero"`
	// Seen is when the node last renewed a report in the store.
	Seen time.Time `json:"seen,omitzero"`
	// Queued is set while a server waits for the restart lock, with another cause than a publication.
	Queued bool `json:"queued,omitempty"`

	// The leading master adds what it sees in the node's Node, and in EC2.
	Released bool      `json:"-"` // its Node has no report: the Node is new, or no agent runs there
	Silent   bool      `json:"-"` // its kubelet has stopped reporting; gossip says that of a server
	Began    time.Time `json:"-"` // when it was told to restart; zero while it waits or is drained
	Draining string    `json:"-"` // what its drain waits for; "" unless it is drained
	Zone     string    `json:"-"`
	Off      bool      `json:"-"` // its instance does not run
}

func (r Report) kind() Kind { return Kind{Role: r.Role, Pool: r.Pool, Arch: r.Arch} }

// took returns the publication that the node runs, proved or not. It is "" while the node boots.
func (r Report) took() string { return cmp.Or(r.Unproved, r.Runs) }

// counts reports whether a roll-out waits for the node. One that is switched off takes its turn when it is back.
func (r Report) counts() bool { return !r.Silent && !r.Released }

// verdicts returns all refusals of the node.
func (r Report) verdicts() []Verdict {
	if r.Refused == nil {
		return r.Left
	}
	return append(slices.Clip(r.Left), *r.Refused)
}

// refusal returns why the node has gone back from a publication, or "".
func (r Report) refusal(id string) string {
	for _, v := range r.verdicts() {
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

// Request asks for a turn. A worker writes it to the annotation rekindle/restart.
type Request struct {
	What        string `json:"what"`
	Publication string `json:"of,omitempty"` // the publication
	// Drain asks for a drain first, which Kubernetes requires before a kubelet changes its minor version.
	Drain bool `json:"drain,omitempty"`
	// Ahead is set if the node would take the publication without its Kubernetes version, because a master has an older one.
	Ahead bool `json:"ahead,omitempty"`
	// AnyTime marks a restart that is not for a publication. It ignores the window, because a renewed CA must be trusted before it signs.
	AnyTime bool      `json:"anyTime,omitempty"`
	Asked   time.Time `json:"asked"`
}

// publication returns the publication that the turn is for, or "".
func (r *Request) publication() string {
	if r.AnyTime {
		return ""
	}
	return r.Publication
}

// renewed returns was if it asks for the same as r, so that the answer to it stays valid. Otherwise it returns r, asked now.
func (r Request) renewed(was *Request) *Request {
	if was != nil {
		r.Asked = was.Asked
		if r == *was {
			return was
		}
	}
	r.Asked = time.Now().UTC().Truncate(time.Millisecond)
	return &r
}

// Verdict names the publication that a node went back from. A worker writes it to the annotation rekindle/refused.
type Verdict struct {
	Publication string `json:"of"`
	Why         string `json:"why"`
}

// Answer is the reply to a Request. The zero value means that nobody has replied.
type Answer struct {
	Granted bool
	Waits   string // why not
	Refused bool   // the publication is refused for the node's role
}

// Limits on what a report may add to the record, in bytes.
const (
	maxText = 900
	maxName = 63
)

// bounded returns the report with its texts on one line, without secrets, and cut to their limits.
func (r Report) bounded() Report {
	clean := func(text string, limit int) string {
		if text == "" {
			return ""
		}
		return human.Truncate(human.OneLine(log.Redact(text)), limit)
	}

	r.Role, r.Runs, r.Booted, r.Why = clean(r.Role, maxName), clean(r.Runs, maxName), clean(r.Booted, maxName), clean(r.Why, maxText)
	r.Pool, r.Arch, r.Unproved, r.From = clean(r.Pool, maxName), clean(r.Arch, maxName), clean(r.Unproved, maxName), clean(r.From, maxName)
	r.Draining, r.Left = clean(r.Draining, maxText), slices.Clone(r.Left[:min(len(r.Left), maxRejected)])
	for i, v := range r.Left {
		r.Left[i] = Verdict{Publication: clean(v.Publication, maxName), Why: clean(v.Why, maxText)}
	}

	if r.Request != nil {
		request := *r.Request
		request.What, request.Publication = clean(request.What, maxText), clean(request.Publication, maxName)
		r.Request = &request
	}
	if r.Refused != nil {
		r.Refused = &Verdict{Publication: clean(r.Refused.Publication, maxName), Why: clean(r.Refused.Why, maxText)}
	}
	return r
}
