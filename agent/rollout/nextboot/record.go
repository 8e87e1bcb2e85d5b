package ownunit

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"

	"rekindle/agent/host"
	"rekindle/agent/node"
)

// recordPath is also the condition of rekindle-revert.service.
const recordPath = node.StateDir + "/start-trial.json"

type phase string

const (
	trying   phase = "trying"
	passed   phase = "passed"
	reverted phase = "reverted"
)

// record is the last change of the agent's start.
type record struct {
	From   string `json:"from"` // the IDs of two publications
	To     string `json:"to"`
	Phase  phase  `json:"phase"`
	Before Files  `json:"before"` // only those that change
}

// readRecord returns nil if there is none. A damaged one has nothing to put back, so it counts as none.
func readRecord(machine *host.Host) (*record, error) {
	data, err := machine.Read(recordPath)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("the trial of the agent's start: %w", err)
	}

	r := new(record)
	if json.Unmarshal(data, r) != nil {
		r = nil
	}
	return r, nil
}

func (r *record) write(ctx context.Context, machine *host.Host) error {
	data, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return node.WriteDurably(ctx, machine, recordPath, data, 0o600) // the variables may be secrets
}
