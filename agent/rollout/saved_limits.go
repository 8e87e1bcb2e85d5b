package rollout

import (
	"context"
	"encoding/json"

	"rekindle/agent/config"
	"rekindle/agent/node"
	"rekindle/agent/versions"
)

// limitsPath holds the limits that the node has last read.
const limitsPath = node.StateDir + "/limits.json"

// savedLimits are the parts of the running record that keep refused settings out of a plan during an outage. A node's last
// versions and keys are in its environment file.
type savedLimits struct {
	Instance               string             `json:"instance"` // an image may come from another instance's disk
	Networks               *versions.Networks `json:"networks,omitempty"`
	EncryptionConfig       config.Ref         `json:"encryptionConfig,omitempty"`
	UnusedEncryptionConfig config.Ref         `json:"unusedEncryptionConfig,omitempty"`
	Held                   versions.Held      `json:"held,omitzero"`
}

func (r *Coordinator) saveLimits(ctx context.Context, instance string, running versions.Record, held versions.Held) {
	data, err := json.Marshal(savedLimits{Instance: instance, Networks: running.Networks, Held: held,
		EncryptionConfig: running.EncryptionConfig, UnusedEncryptionConfig: running.UnusedEncryptionConfig})
	if err == nil {
		err = node.WriteDurably(ctx, r.Host, limitsPath, append(data, '\n'), 0o600)
	}
	if err != nil {
		r.Logger.Warn("cannot save the cluster's limits for an outage of the store", "path", limitsPath, "error", err)
	}
}

// readLimits returns the limits that this instance has saved, or the zero value.
func (r *Coordinator) readLimits(instance string) (saved savedLimits) {
	data, err := r.Host.Read(limitsPath)
	if err != nil || json.Unmarshal(data, &saved) != nil || saved.Instance != instance {
		return savedLimits{}
	}
	return saved
}

// withLimits returns a record with the limits that this instance has saved, if there are any.
func (r *Coordinator) withLimits(instance string, running versions.Record) versions.Record {
	saved := r.readLimits(instance)
	running.Networks = saved.Networks
	running.EncryptionConfig, running.UnusedEncryptionConfig = saved.EncryptionConfig, saved.UnusedEncryptionConfig
	return running
}
