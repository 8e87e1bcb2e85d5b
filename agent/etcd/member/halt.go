package member

import (
	"cmp"
	"context"
	"errors"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/kubelet"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/status/progress"
	"rekindle/internal/sleep"
)

// How long etcd may take to stop, and how often that is checked.
const (
	haltLimit = 2 * time.Minute
	haltPause = 100 * time.Millisecond
)

// haltEtcd stops a member's unit or static pod. The plan brings it back once the member may start.
func (m *Members) haltEtcd(ctx context.Context, in *node.Inputs, member plan.Etcd) error {
	ctx, cancel := context.WithTimeoutCause(ctx, haltLimit, errors.New("etcd did not stop: find its process with `pgrep -a etcd`, and end it"))
	defer cancel()
	defer progress.Waiting(ctx, "etcd "+member.Name+": stop", "etcd to exit")()

	disk := &etcd.Directory{Path: m.Host.Path}
	ran, _ := disk.Busy(ctx, member) // an error is reported below, after the stop

	manifest := manifestOf(member)
	m.halted.Store(cmp.Or(member.Unit, manifest), nil)
	if member.Unit != "" {
		state, err := m.Units.State(ctx, member.Unit)
		if err == nil && state.Load != "not-found" {
			err = m.Units.Do(ctx, "stop", member.Unit)
		}
		if err != nil {
			return err
		}
	} else {
		nodeName, _ := in.Facts.Instance.NodeName(in.Config.Node.Name) // without a name there is no plan, and so no member
		stop, err := (&kubelet.StaticPods{Base: m.Base}).Remove(ctx, nodeName, manifest)
		if err != nil {
			return err
		}
		defer stop() // before the member may start again
	}

	if ran && member.Name == "main" && m.SuspendAPI != nil {
		m.SuspendAPI(ctx)
	}
	for {
		busy, err := disk.Busy(ctx, member)
		if err != nil || !busy {
			return err
		}
		if err := sleep.For(ctx, haltPause); err != nil {
			return err
		}
	}
}

// manifestOf returns the path of a member's static pod.
func manifestOf(member plan.Etcd) string {
	return kubelet.ManifestDir + "/etcd-" + member.Name + ".yaml"
}

// TakeHalted returns the units that the agent has stopped, and the manifests that it has removed, since the last call. To an apply they
// look like changes by hand.
func (m *Members) TakeHalted() map[string]bool {
	names := map[string]bool{}
	for name := range m.halted.Range {
		names[name.(string)] = true
		m.halted.Delete(name)
	}
	return names
}
