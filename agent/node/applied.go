package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"go.yaml.in/yaml/v4"

	"rekindle/agent/facts"
	"rekindle/agent/plan"
	"rekindle/internal/egress"
)

// appliedPath has the settings with which this machine's etcd members run. A reboot removes it.
const appliedPath = "/run/rekindle/applied.json"

// applied is that file. Another version of the agent may read it, so each part has the format that operators know.
type applied struct {
	Config   string      `json:"config"`
	Plan     string      `json:"plan"`
	Facts    facts.Facts `json:"facts"`
	Services []string    `json:"services,omitempty"`

	StoreRoute egress.Route `json:"storeRoute,omitzero"`
}

// SaveApplied keeps the data of a node with etcd for the next agent on this machine. Other nodes keep nothing.
func (b *Base) SaveApplied(ctx context.Context, n *Node) error {
	if len(n.Want.Etcd) == 0 {
		return b.Host.Remove(appliedPath)
	}

	cfg, errConfig := yaml.Dump(n.Config)
	want, errPlan := yaml.Dump(n.Want)
	data, err := json.Marshal(applied{Config: string(cfg), Plan: string(want), Facts: n.Facts, Services: n.Services, StoreRoute: n.StoreRoute})
	if err = errors.Join(errConfig, errPlan, err); err != nil {
		return fmt.Errorf("%s: %w", appliedPath, err)
	}
	return WriteDurably(ctx, b.Host, appliedPath, data, 0o600)
}

// ReadApplied returns the node that SaveApplied has kept, or fs.ErrNotExist. It has no role, no publication and no clients.
func (b *Base) ReadApplied() (*Node, error) {
	data, err := b.Host.Read(appliedPath)
	if err != nil {
		return nil, err
	}
	var saved applied
	if err := json.Unmarshal(data, &saved); err != nil {
		return nil, fmt.Errorf("%s: %w", appliedPath, err)
	}

	n := &Node{Inputs: &Inputs{Facts: saved.Facts, StoreRoute: saved.StoreRoute}, Want: new(plan.Plan), Services: saved.Services}
	if err := errors.Join(yaml.Load([]byte(saved.Config), &n.Config), yaml.Load([]byte(saved.Plan), n.Want)); err != nil {
		return nil, fmt.Errorf("%s: %w", appliedPath, err)
	}
	return n, nil
}
