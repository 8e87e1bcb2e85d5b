//go:build kubernetes

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"rekindle/agent/rollout/memory"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
	"rekindle/test/machine/kubernetes/cluster"
	"rekindle/test/machine/region"
)

// mistake is a publication that breaks one component. test/lab/publications has the whole table, for simulated nodes.
type mistake struct {
	kubernetes, config string // more of cluster.yaml: see cluster.Options
	file, text         string
	says               string                              // a regular expression for the refusal
	meanwhile          func(context.Context, *world) error // happens while roll-outs are paused
}

// TestPublications publishes a mistake for each component to three masters and two minions. A Service and the API keep answering.
func TestPublications(t *testing.T) {
	o := options
	o.Config, o.Force = "timeouts: {unit: 2m}\n", true
	refused := func(name string, m mistake) step {
		return step{name, 10 * time.Minute, func(ctx context.Context, w *world) error { return w.refuses(ctx, o, m) }}
	}
	life(t, o, []step{
		{"five nodes are Ready", bootLimit, launch(3, 2)},
		{"a Deployment of six serves", time.Minute, deploy},
		refused("etcd, and a lost master", mistake{config: "etcd: {extraArgs: {auto-compaction-mode: periodic, auto-compaction-retention: 5 minutes}}\n",
			says: "CompactionRetention", meanwhile: replaces("master", 1)}),
		refused("the API server, and all masters lost", mistake{kubernetes: cluster.WrongAPIFlag, says: "kube-apiserver.*many", meanwhile: replaces("master", 3)}),
		refused("kube-proxy", mistake{kubernetes: ", proxy: {extraArgs: {conntrack-max-per-core: lots}}", says: "kube-proxy.*lots"}),
		refused("the minions' kubelet, and a new minion", mistake{file: "roles/minion/rootfs/var/lib/kubelet/rekindle-flags.env",
			text: "KUBELET_ARGS=--no-such-flag=x\n", says: "unknown flag: --no-such-flag", meanwhile: replaces("minion", 1)}),
		refused("the scheduler", mistake{kubernetes: ", scheduler: {extraArgs: {no-such-flag: x}}", says: "kube-scheduler.*no-such-flag"}),
		refused("the controller manager", mistake{kubernetes: ", controllerManager: {extraArgs: {kube-api-burst: lots}}", says: "kube-controller-manager.*lots"}),
		refused("the minions' containerd", mistake{file: "roles/minion/rootfs/etc/containerd/config.toml", text: "version = 99\n", says: "containerd"}),
		refused("new pods without a runtime", mistake{config: gpuRuntime, says: "new pod.*nvidia-container-runtime"}),
		refused("new pods without network plugins", mistake{config: wrongPluginDir, says: "new pod.*failed to find plugin"}),
		refused("new pods without resolv.conf", mistake{config: wrongResolvConf, says: "new pod.*resolv.pods.conf"}),
		{"a renamed add-on with a tab in it", 3 * time.Minute, func(ctx context.Context, w *world) error {
			if err := w.Change(ctx, o, ""); err != nil { // the last mistake is still in the directory
				return err
			}
			return renamedAddon(ctx, w)
		}},
		{"pods find Services by name", time.Minute, names},
	})
}

// TestFirstPublication boots a master from a publication whose API server never starts. The correction must mend it, although its kubelet
// has never reached an API server.
func TestFirstPublication(t *testing.T) {
	bad := options
	bad.Force = true
	bad.Kubernetes += cluster.WrongAPIFlag
	life(t, bad, []step{
		{"the master shows the API server's error", bootLimit, func(ctx context.Context, w *world) error {
			return errors.Join(w.Launch(1, 0), w.Await(ctx, "the error", func(context.Context) error {
				for _, m := range w.Machines() {
					if s, err := m.Status(); err == nil && s.State != status.StateReady && strings.Contains(s.Message, `"many"`) {
						w.Log(s.Message)
						return nil
					}
				}
				return errors.New("no node shows it")
			}))
		}},
		{"the correction brings the API", 4 * time.Minute, func(ctx context.Context, w *world) error {
			return errors.Join(w.Change(ctx, options, ""), w.Await(ctx, "the Node", func(ctx context.Context) error { return w.NodesReady(ctx, 1) }))
		}},
	})
}

// refuses publishes a mistake, and checks that one node tries it and recovers. Then it undoes the publication.
func (w *world) refuses(ctx context.Context, o cluster.Options, m mistake) error {
	if err := w.DeploySteady(ctx); err != nil {
		return err
	}
	if _, err := w.Rollout(ctx, "status", "--wait"); err != nil {
		return err
	}
	if err := w.publishPaused(ctx, o, m); err != nil {
		return err
	}
	if m.meanwhile != nil {
		if err := m.meanwhile(ctx, w); err != nil {
			return err
		}
	}

	said, err := w.watched(ctx, o, func() (string, error) {
		if _, err := w.Rollout(ctx, "resume"); err != nil {
			return "", err
		}
		said, _ := w.Rollout(ctx, "status", "--wait") // it exits with 1
		return said, w.Await(ctx, "all nodes to recover", func(context.Context) error { return w.settled() })
	})
	w.Log("\n" + said)
	if err != nil {
		return err
	}
	if !regexp.MustCompile(m.says).MatchString(said) {
		return fmt.Errorf("the status does not say %q", m.says)
	}

	_, err = w.Rollout(ctx, "undo")
	return errors.Join(err, os.RemoveAll(filepath.Join(w.Assets, "roles")))
}

func (w *world) publishPaused(ctx context.Context, o cluster.Options, m mistake) error {
	if _, err := w.Rollout(ctx, "pause"); err != nil {
		return err
	}
	if m.file != "" {
		path := filepath.Join(w.Assets, m.file)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(m.text), 0o644)); err != nil {
			return err
		}
	}
	o.Kubernetes += m.kubernetes
	return w.Change(ctx, o, m.config)
}

// watched calls happens while clients use a Service and the API. At most one node may have a turn, and no backup may fall behind.
func (w *world) watched(ctx context.Context, o cluster.Options, happens func() (string, error)) (string, error) {
	watching, stop := context.WithCancel(ctx)
	defer stop()
	tried, behind := map[string]bool{}, time.Duration(0)
	var running sync.WaitGroup
	running.Go(func() {
		for stored, since := int64(0), time.Now(); watching.Err() == nil; time.Sleep(250 * time.Millisecond) {
			for _, m := range w.Machines() {
				s, err := m.Status()
				if err == nil && inTurn(s) {
					tried[m.ID] = true
				}
				if err == nil && len(s.Etcd) > 0 && s.Etcd[0].Delta != nil && s.Etcd[0].Delta.Reaches > stored {
					stored, since = s.Etcd[0].Delta.Reaches, time.Now()
				}
			}
			behind = max(behind, time.Since(since))
		}
	})

	var said string
	seen, err := w.witnessed(ctx, w.usersOf(o), func(context.Context) (err error) {
		said, err = happens()
		return err
	})
	stop()
	running.Wait()

	w.Logf("measured: %d nodes tried it; the longest pause of backups was %s", len(tried), behind.Round(time.Second))
	if err == nil && (len(tried) != 1 || behind > 30*time.Second) {
		err = errors.New("more was harmed than one node")
	}
	return said, errors.Join(err, seen.Served(cluster.ByName))
}

func inTurn(s *status.Status) bool {
	return s.Rollout != nil && (s.Rollout.Phase == string(memory.PhaseTrying) || s.Rollout.Phase == string(memory.PhaseReturning))
}

// settled returns an error unless all nodes are READY, and none has a turn.
func (w *world) settled() error {
	all := w.Machines()
	if len(all) != w.size {
		return fmt.Errorf("%d machines", len(all))
	}
	for _, m := range all {
		s, err := m.Status()
		if err != nil {
			return err
		}
		if s.State != status.StateReady || inTurn(s) {
			return fmt.Errorf("%s is %s: %s; %+v", m.ID, s.State, s.Message, s.Rollout)
		}
	}
	return nil
}

// replaces returns an event that terminates so many instances of a group, and waits for their successors.
func replaces(group string, count int) func(context.Context, *world) error {
	return func(ctx context.Context, w *world) error {
		all := slices.DeleteFunc(w.Machines(), func(m *region.Machine) bool { return m.Group != group })
		start := time.Now()
		for _, m := range all[:count] {
			w.Cloud.Terminate(m.ID)
		}
		w.Cloud.Settle() // a master answers until its machine has ended
		if err := w.Await(ctx, "the API", func(ctx context.Context) error {
			_, err := w.Kubectl(ctx, "get", "deployment/web", "--request-timeout=3s")
			return err
		}); err != nil {
			return err
		}
		w.Logf("measured: the API answers %s after the loss of %d %s", time.Since(start).Round(100*time.Millisecond), count, group)
		return w.Await(ctx, "the successors", func(ctx context.Context) error {
			if slices.ContainsFunc(w.Machines(), func(m *region.Machine) bool { return slices.Contains(all[:count], m) }) {
				return errors.New("a terminated machine is still there")
			}
			return errors.Join(w.settled(), w.NodesReady(ctx, w.size))
		})
	}
}

// renamedAddon renames an add-on's file and breaks it. Its objects stay.
func renamedAddon(ctx context.Context, w *world) error {
	text := strings.Replace(fmt.Sprintf(shop, w.Agnhost()), "type: LoadBalancer, ", "", 1)
	text = strings.ReplaceAll(text, "{name: shop}\nspec", "{name: shop, namespace: default}\nspec")
	exists := func(ctx context.Context) error { _, err := w.Kubectl(ctx, "get", "deployment/shop"); return err }
	first, second := filepath.Join(w.Assets, "addons/shop.yaml"), filepath.Join(w.Assets, "addons/20-shop.yaml")
	if err := errors.Join(os.WriteFile(first, []byte(text), 0o644), w.Publish(ctx), w.Await(ctx, "the add-on", exists)); err != nil {
		return err
	}

	if err := errors.Join(os.Remove(first), os.WriteFile(second, []byte(text+"\tbroken: yes\n"), 0o644), w.Publish(ctx)); err != nil {
		return err
	}
	err := w.Await(ctx, "a warning", func(context.Context) error {
		if warned := w.warned(reasons.AddonFailed); len(warned) == 0 || !strings.Contains(warned[0], "20-shop.yaml") {
			return fmt.Errorf("the warnings are %q", warned)
		}
		return nil
	})
	w.Log(w.warned(reasons.AddonFailed))
	return errors.Join(err, exists(ctx))
}
