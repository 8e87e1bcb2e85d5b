package rollout

import (
	"context"
	"encoding/json"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/host"
	"rekindle/agent/node"
)

const (
	memoryPath = node.StateDir + "/rollout.json"
	// Earlier releases kept a refusal and the publication that worked in these files.
	releasedTrialPath = node.StateDir + "/trial.json"
	releasedKeptPath  = node.CacheDir + "/manifest.kept"
)

// Memory is what a node keeps on its disk about publications.
type Memory struct {
	Kept   assets.Publication `json:"kept"`             // the publication that it runs, or goes back to
	Booted string             `json:"booted,omitempty"` // see Report
	Trial  *Trial             `json:"trial,omitempty"`
	// Failed lists the publications with which the current boot has failed, the latest last. Switches counts how often it has changed.
	Failed   []string `json:"failed,omitempty"`
	Switches int      `json:"switches,omitempty"`
}

// Trial is a node's attempt to run a publication.
type Trial struct {
	assets.Publication
	Phase   Phase         `json:"phase"`
	Request *Request      `json:"request,omitempty"` // for the turn in which it takes place
	Exempt  []string      `json:"exempt,omitempty"`  // the components that failed before
	Excused []string      `json:"excused,omitempty"` // those that failed before because of an outage; they count again once it has passed
	Limit   time.Duration `json:"limit"`             // how long a component may fail
	Starts  int           `json:"starts,omitempty"`  // how often the agent has started with it
	Second  bool          `json:"second,omitempty"`  // the first attempt was inconclusive
	Why     string        `json:"why,omitempty"`     // the node's refusal
	// Served is set once etcd has worked with the publication. A new minor version may have changed its data by then.
	Served bool `json:"served,omitempty"`
}

// Phase is the stage of a Trial.
type Phase string

// The phases. A trial ends when its publication is stable, or when the node takes another one.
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

// refuses reports whether the node itself has refused a publication.
func (m *Memory) refuses(id string) bool {
	return m.Trial != nil && m.Trial.ID == id && m.Trial.Why != ""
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
