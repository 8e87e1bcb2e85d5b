// Package kubelet reads the kubelet's configuration, checks its static pods, makes it take changed ones, and removes its state files
// when it would not start with them.
//
// The kubelet's default settings, such as its eviction thresholds, are in roles/common/rootfs/var/lib/kubelet/config.yaml.tmpl.
package kubelet

import (
	"bytes"
	"context"
	"encoding/json"
	"path"
	"strings"

	"sigs.k8s.io/yaml"

	"rekindle/agent/facts"
	"rekindle/agent/host"
	"rekindle/agent/node"
	"rekindle/agent/plan"
)

// The kubelet's CPU and memory manager state, its configuration, and the agent's copy of the settings at the last apply.
const (
	cpuState     = "/var/lib/kubelet/cpu_manager_state"
	memoryState  = "/var/lib/kubelet/memory_manager_state"
	configPath   = "/var/lib/kubelet/config.yaml"
	dropInDir    = "/etc/kubernetes/kubelet.conf.d"
	resourcePath = node.StateDir + "/kubelet-resources.json"
)

// ReadConfig decodes the kubelet's configuration and then its drop-ins, in name order, into v. As in the kubelet, a later file overrides
// only the fields that it sets.
func ReadConfig(h *host.Host, v any) error {
	names, err := h.List(dropInDir)
	if err != nil {
		return err
	}
	files := []string{configPath}
	for _, name := range names {
		if strings.HasSuffix(name, ".conf") {
			files = append(files, path.Join(dropInDir, name))
		}
	}
	for _, file := range files {
		data, err := h.Read(file)
		if err != nil {
			return err
		}
		if err := yaml.Unmarshal(data, v); err != nil {
			return err
		}
	}
	return nil
}

// resources are the settings that the state depends on. The kubelet does not start with state from another policy or machine.
type resources struct {
	CPUManagerPolicy    string            `json:"cpuManagerPolicy"`
	MemoryManagerPolicy string            `json:"memoryManagerPolicy"`
	ReservedSystemCPUs  string            `json:"reservedSystemCPUs,omitempty"`
	ReservedMemory      any               `json:"reservedMemory,omitempty"`
	KubeReserved        map[string]string `json:"kubeReserved,omitempty"`
	SystemReserved      map[string]string `json:"systemReserved,omitempty"`
	EvictionHard        map[string]string `json:"evictionHard,omitempty"`
	CPUs                int               `json:"cpus"`
	MemoryBytes         int64             `json:"memoryBytes"`
}

// RemoveStaleState removes stale state files before the kubelet restarts. It keeps valid ones, or containers would lose their exclusive
// CPUs.
func RemoveStaleState(ctx context.Context, b *node.Base, want *plan.Plan, machine facts.Machine) error {
	if !node.HasKubelet(want) {
		return nil
	}
	now := resources{CPUManagerPolicy: "none", MemoryManagerPolicy: "None", CPUs: machine.CPUs, MemoryBytes: machine.MemoryBytes}
	if err := ReadConfig(b.Host, &now); err != nil {
		return err
	}
	text, err := json.Marshal(now)
	if err != nil {
		return err
	}
	was, errWas := b.Host.Read(resourcePath)
	for stateFile, policy := range map[string]string{cpuState: now.CPUManagerPolicy, memoryState: now.MemoryManagerPolicy} {
		data, err := b.Host.Read(stateFile)
		var state struct{ PolicyName string }
		if err != nil || json.Unmarshal(data, &state) == nil && state.PolicyName == policy && (errWas != nil || bytes.Equal(was, text)) {
			continue
		}
		b.Logger.Info("removing kubelet state that was written for other settings or another machine", "path", stateFile)
		if err := b.Host.Remove(stateFile); err != nil {
			return err
		}
	}
	_, err = b.Host.Write(ctx, host.File{Path: resourcePath, Mode: 0o600, Content: text})
	return err
}
