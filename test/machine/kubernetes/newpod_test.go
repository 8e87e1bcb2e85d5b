//go:build kubernetes

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"rekindle/internal/sleep"
	"rekindle/test/machine/region"
)

// Mistakes that running pods survive. The image has none of these paths.
const (
	gpuProgram      = "/usr/bin/nvidia-container-runtime"
	gpuRuntime      = "containerd: {runtimes: {nvidia: " + gpuProgram + "}, defaultRuntime: nvidia}\n"
	wrongResolvConf = "kubelet: {config: {resolvConf: /etc/resolv.pods.conf}}\n"
	// It replaces the image's containerd.config, so it repeats that setting.
	wrongPluginDir = `containerd:
  config: |
    [plugins.'io.containerd.cri.v1.runtime']
    restrict_oom_score_adj = true
    [plugins.'io.containerd.cri.v1.runtime'.cni]
    bin_dirs = ["/usr/libexec/cni"]
`
)

const (
	// apiBackWithin is the goal for the API's return after all masters are lost.
	apiBackWithin = time.Minute
	// staysAwayFor is how long the new masters are watched. A turn would begin within seconds.
	staysAwayFor = 90 * time.Second
)

// TestMastersThatCannotStartPods loses all masters. Their stable publication needs a program that only the old machines have.
func TestMastersThatCannotStartPods(t *testing.T) {
	life(t, options, []step{
		{"five nodes are Ready", bootLimit, launch(3, 2)},
		{"a Deployment of six serves", time.Minute, deploy},
		{"a runtime that was installed by hand becomes stable", 15 * time.Minute, stableByHand},
		{"all masters are lost, and the API comes back", 10 * time.Minute, loseMastersAndRuntime},
		{"the new masters do not take it again", 10 * time.Minute, staysWithoutRuntime},
		{"pods find Services by name", time.Minute, names},
	})
}

func stableByHand(ctx context.Context, w *world) error {
	for _, m := range w.Machines() {
		if _, err := m.Run(ctx, "ln", "-s", "/usr/local/sbin/runc", gpuProgram); err != nil {
			return err
		}
	}
	if _, err := w.Rollout(ctx, "status", "--wait"); err != nil {
		return err
	}
	if err := w.Change(ctx, options, gpuRuntime); err != nil {
		return err
	}

	said, err := w.Rollout(ctx, "status", "--wait")
	w.Log("\n" + said)
	if err == nil && !slices.ContainsFunc(w.Machines(), isMasterWithGPURuntime) {
		err = errors.New("no master has the runtime")
	}
	return err
}

func loseMastersAndRuntime(ctx context.Context, w *world) error {
	old := slices.DeleteFunc(w.Machines(), func(m *region.Machine) bool { return m.Group != "master" })
	start := time.Now()
	for _, m := range old {
		w.Cloud.Terminate(m.ID)
	}

	err := w.Await(ctx, "the API", func(ctx context.Context) error {
		if slices.ContainsFunc(w.Machines(), func(m *region.Machine) bool { return slices.Contains(old, m) }) {
			return errors.New("a terminated machine is still there")
		}
		_, err := w.Kubectl(ctx, "get", "deployment/web", "--request-timeout=3s")
		return err
	})
	w.Logf("measured: the API is away for %s; wanted: %s", time.Since(start).Round(100*time.Millisecond), apiBackWithin)
	return err
}

// staysWithoutRuntime watches each master from the moment when it is ready, until all nodes have been ready for a while.
func staysWithoutRuntime(ctx context.Context, w *world) error {
	var settled time.Time
	for settled.IsZero() || time.Since(settled) < staysAwayFor {
		for _, m := range w.Machines() {
			s, err := m.Status()
			if err == nil && !s.Boot.Ready.IsZero() && isMasterWithGPURuntime(m) {
				return fmt.Errorf("%s has taken the publication again: %+v", m.ID, s.Rollout)
			}
		}

		unsettled := w.settled()
		if unsettled == nil && settled.IsZero() {
			settled = time.Now()
		}
		if err := sleep.For(ctx, 250*time.Millisecond); err != nil {
			return errors.Join(err, unsettled)
		}
	}

	said, _ := w.Rollout(ctx, "status") // it exits with 1
	w.Log("\n" + said)
	return w.Await(ctx, "five ready nodes", func(ctx context.Context) error { return errors.Join(w.settled(), w.NodesReady(ctx, 5)) })
}

func isMasterWithGPURuntime(m *region.Machine) bool {
	config, _ := os.ReadFile(m.Path("/etc/containerd/config.toml"))
	return m.Group == "master" && strings.Contains(string(config), gpuProgram)
}
