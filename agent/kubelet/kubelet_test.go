package kubelet

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"rekindle/agent/facts"
	"rekindle/agent/node"
	"rekindle/agent/plan"
)

// The kubelet refuses to start with a checkpoint from another policy or machine, so such a checkpoint is removed. A valid one is kept,
// because containers would lose their CPUs.
func TestRemoveStaleState(t *testing.T) {
	root := t.TempDir()
	put := func(path, text string) {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(root, path)), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(root, path), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	a := node.New(root, "", nil, slog.New(slog.DiscardHandler), false)
	want := &plan.Plan{Units: []plan.Unit{{Name: "kubelet.service"}}}
	put(configPath, "kubeReserved: {cpu: 100m}\n")
	put(node.StateDir+"/up.yaml", "")
	for _, step := range []struct {
		name, drop, stateFile string
		cpus                  int
		stay                  bool
	}{
		{"of an earlier release", "cpuManagerPolicy: static", "static", 4, true},
		{"nothing changed", "cpuManagerPolicy: static", "static", 4, true},
		{"another instance type", "cpuManagerPolicy: static", "static", 8, false},
		{"another policy", "cpuManagerPolicy: none", "static", 8, false},
		{"other reserved CPUs", "reservedSystemCPUs: '0'", "none", 8, false},
		{"it was written by the old kubelet once more", "reservedSystemCPUs: '0'", "static", 8, false},
	} {
		put(dropInDir+"/50-operator.conf", step.drop)
		put(cpuState, `{"policyName":"`+step.stateFile+`","defaultCpuSet":"0-3"}`)
		if err := RemoveStaleState(t.Context(), a, want, facts.Machine{CPUs: step.cpus, MemoryBytes: 16 << 30}); err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(filepath.Join(root, cpuState)); (err == nil) != step.stay {
			t.Errorf("%s: %v", step.name, err)
		}
	}
}
