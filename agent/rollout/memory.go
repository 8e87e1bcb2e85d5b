package rollout

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/host"
	"rekindle/agent/node"
	"rekindle/internal/sleep"
)

const (
	memoryPath = node.StateDir + "/rollout.json"
	// Earlier releases kept a refusal and the publication that worked in these files.
	releasedTrialPath = node.StateDir + "/trial.json"
	releasedKeptPath  = node.CacheDir + "/manifest.kept"
)

// Memory is what a node keeps on its disk about publications.
type Memory struct {
	Kept    assets.Publication `json:"kept"`             // the publication that it runs, or goes back to
	Booted  string             `json:"booted,omitempty"` // see Report
	Trial   *Trial             `json:"trial,omitempty"`
	Earlier []Step             `json:"earlier,omitempty"` // the ways back from Kept, oldest first
	Doubt   *Doubt             `json:"doubt,omitempty"`
	// Rejected are the publications that the node does not take again, besides that of a refused Trial.
	Rejected []Rejection `json:"rejected,omitempty"`
	Pause    Pause       `json:"pause,omitzero"`

	// Failed lists the publications with which the current boot has failed, the latest last. Switches counts how often it has changed.
	Failed   []string `json:"failed,omitempty"`
	Switches int      `json:"switches,omitempty"`
	// Outage is set if the last of them may have failed for a cause outside it.
	Outage bool `json:"outage,omitempty"`
	// Blamed are those among them that were at fault themselves. They are rejected once another one has booted.
	Blamed []Rejection `json:"blamed,omitempty"`
	// Knew is Record.Heard when the current boot began. A later publication may be the operator's answer to its failure.
	Knew string `json:"knew,omitempty"`
}

// Pause keeps a node from repeating a turn that has failed. It grows with each failure, whatever else the node hears meanwhile.
type Pause struct {
	sleep.Pacer
	Publication string `json:"of"` // the publication's ID
	Held        Hold   `json:"held,omitempty"`
	Why         string `json:"why"`
}

// pause begins the next pause after a failed turn.
func (m *Memory) pause(id string, held Hold, why string) {
	if m.Pause.Publication != id {
		m.Pause = Pause{Publication: id}
	}
	m.Pause.Held, m.Pause.Why = held, why
	m.Pause.Pause(time.Now(), firstRetry, lastRetry)
}

// Rejection is a node's finding that a publication does not work on it.
type Rejection struct {
	Verdict
	Boot bool `json:"boot,omitempty"` // the node could not boot it
	// Local is set if the cause was the machine or its agent. Such a finding lasts only until the boot ends, and is never reported.
	Local bool `json:"local,omitempty"`
}

// maxRejected limits Memory.Rejected and Memory.Blamed.
const maxRejected = 4

// withRejections returns a list with more rejections, and one for each publication at most.
func withRejections(all []Rejection, more ...Rejection) []Rejection {
	for _, r := range more {
		all = append(withoutRejection(all, r.Publication), r)
	}
	return last(all, maxRejected)
}

func withoutRejection(all []Rejection, id string) []Rejection {
	return slices.DeleteFunc(slices.Clone(all), func(r Rejection) bool { return r.Publication == short(id) })
}

// rejection returns why a list has a publication, or "".
func rejection(all []Rejection, id string) string {
	if at := slices.IndexFunc(all, func(r Rejection) bool { return r.Publication == short(id) }); at >= 0 {
		return all[at].Why
	}
	return ""
}

// Trial is a node's attempt to run a publication.
type Trial struct {
	assets.Publication
	Phase     Phase         `json:"phase"`
	Request   *Request      `json:"request,omitempty"`   // for the turn in which it takes place; nil after a pass
	Exempt    []string      `json:"exempt,omitempty"`    // the components that failed before
	Excused   []string      `json:"excused,omitempty"`   // those that failed before because of an outage; they count again once it has passed
	Limit     time.Duration `json:"limit"`               // how long a component may fail
	Starts    int           `json:"starts,omitempty"`    // how often the agent has started with it
	Second    bool          `json:"second,omitempty"`    // the first attempt was inconclusive
	Why       string        `json:"why,omitempty"`       // the node's refusal
	Touches   []string      `json:"touches,omitempty"`   // see Change
	MovesData bool          `json:"movesData,omitempty"` // see Change
	Hopeless  []string      `json:"hopeless,omitempty"`  // the components whose failure was certain before
	Ran       []string      `json:"ran,omitempty"`       // the probes that could run before; any other may be skipped
	Lost      []string      `json:"lost,omitempty"`      // those that could only run earlier; the proof waits for them
	Soak      time.Duration `json:"soak,omitempty"`      // rollout.soak, if the node is the first of its kind
	Until     time.Time     `json:"until,omitzero"`      // the way back lasts at least until then
	// Suspicion becomes the refusal if the node is healthy again by Verdict, which shows that going back was the cure.
	Suspicion string    `json:"suspicion,omitempty"`
	Verdict   time.Time `json:"verdict,omitzero"`
	// GivenUp is set if the node went back because etcd could not spare it. Such an attempt counts neither for nor against.
	GivenUp bool `json:"givenUp,omitempty"`
	// Unlocked is set if a running server goes back without the lock. It then needs that for each restart.
	Unlocked bool `json:"unlocked,omitempty"`
	// Served is set once etcd has worked with the publication. A new minor version may have changed its data by then.
	Served bool `json:"served,omitempty"`
}

// Phase is the stage of a Trial.
type Phase string

// The phases. A trial ends when its publication is stable and wayBackFor has passed, or when the node takes another one.
const (
	PhaseTrying    Phase = "trying"    // the node runs the publication, in its turn
	PhasePassed    Phase = "passed"    // it was healthy, and still goes back if that changes
	PhaseReturning Phase = "returning" // it goes back, in its turn
	PhaseReturned  Phase = "returned"  // it is back; without a refusal it tries once more
)

// phase returns the trial's phase, or "" if there is no trial.
func (m *Memory) phase() Phase {
	if m.Trial == nil {
		return ""
	}
	return m.Trial.Phase
}

// accepted returns the last publication with which the node was healthy.
func (m *Memory) accepted() assets.Publication {
	if m.phase() == PhasePassed {
		return m.Trial.Publication
	}
	return m.Kept
}

// refusal returns why the node itself has refused a publication, or "".
func (m *Memory) refusal(id string) string {
	if m.Trial != nil && m.Trial.ID == id && m.Trial.Why != "" {
		return m.Trial.Why
	}
	return rejection(m.Rejected, id)
}

func (m *Memory) refuses(id string) bool { return m.refusal(id) != "" }

// setTrial replaces the trial, and keeps the refusal of the last one.
func (m *Memory) setTrial(next *Trial) {
	if t := m.Trial; t != nil && t.Why != "" {
		m.Rejected = withRejections(m.Rejected, Rejection{Verdict: Verdict{Publication: t.Short(), Why: t.Why}})
	}
	m.Trial = next
}

// readMemory returns what the node has saved. If that is missing or damaged, it returns what an earlier release saved, or nothing.
func readMemory(machine *host.Host) (m Memory) {
	if data, err := machine.Read(memoryPath); err == nil && json.Unmarshal(data, &m) == nil {
		return m
	}

	m = Memory{}
	if cache, err := machine.Path(node.CacheDir); err == nil {
		m.Kept.ID = assets.Kept(cache)
	}
	var released struct{ Edition, Failed string }
	if data, err := machine.Read(releasedTrialPath); err == nil && json.Unmarshal(data, &released) == nil && released.Failed != "" {
		m.Trial = &Trial{Publication: assets.Publication{ID: released.Edition}, Phase: PhaseReturned, Why: released.Failed}
	}
	return m
}

func writeMemory(ctx context.Context, machine *host.Host, m Memory) error {
	data, err := json.Marshal(m)
	if err != nil {
		return err
	}
	return node.WriteDurably(ctx, machine, memoryPath, append(data, '\n'), 0o600)
}
