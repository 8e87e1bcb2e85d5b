package memory

import (
	"context"
	"encoding/json"
	"errors"

	"rekindle/agent/assets"
	"rekindle/agent/host"
	"rekindle/agent/node"
)

const (
	// Path is where a node keeps its Memory.
	Path = node.StateDir + "/rollout.json"
	// A disk from before rollout.json has a refusal and the kept publication in these files.
	oldTrialPath = node.StateDir + "/trial.json"
	oldKeptPath  = node.CacheDir + "/manifest.kept"
)

// Read returns the node's saved memory. If that is missing or damaged, Read takes what it can from the old files.
func Read(machine *host.Host) (m Memory) {
	if data, err := machine.Read(Path); err == nil && json.Unmarshal(data, &m) == nil {
		return m
	}

	m = Memory{}
	if cache, err := machine.Path(node.CacheDir); err == nil {
		m.Kept.ID = assets.Kept(cache)
	}
	var released struct{ Edition, Failed string }
	if data, err := machine.Read(oldTrialPath); err == nil && json.Unmarshal(data, &released) == nil && released.Failed != "" {
		m.Trial = &Trial{Publication: assets.Publication{ID: released.Edition}, Phase: PhaseReturned, Why: released.Failed}
	}
	return m
}

// Write saves the memory, so that it survives a power cut.
func Write(ctx context.Context, machine *host.Host, m Memory) error {
	data, err := json.Marshal(m)
	if err != nil {
		return err
	}
	return node.WriteDurably(ctx, machine, Path, append(data, '\n'), 0o600)
}

// RemoveOldFiles removes the files from which Read migrates. The caller has written the memory.
func RemoveOldFiles(machine *host.Host) error {
	return errors.Join(machine.Remove(oldTrialPath), machine.Remove(oldKeptPath))
}
