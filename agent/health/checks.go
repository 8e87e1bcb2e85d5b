package health

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/kms"
	"rekindle/agent/node"
	"rekindle/agent/pki"
	"rekindle/agent/plan"
)

// Subject is the input of the checks. The agent saves it on the node, so `rekindle health` can run the same checks on its own.
type Subject struct {
	// Want is the part of the plan that the checks need.
	Want plan.Plan `json:"want"`
	// Time, if set, is a URL whose Date header is the reference time.
	Time string `json:"time,omitempty"`
}

// subjectOf reduces a plan to what the checks need.
func subjectOf(want *plan.Plan, time string) Subject {
	s := Subject{Time: time, Want: plan.Plan{Node: want.Node, Etcd: want.Etcd, Certs: want.Certs, Units: want.Units}}
	for _, f := range want.Files {
		s.Want.Files = append(s.Want.Files, plan.File{Path: f.Path})
	}
	return s
}

// machine is the node being checked.
type machine struct {
	*node.Base
	Subject
}

// apiServer is the check of a master's own API server.
const apiServer = "api-server"

// Checks returns a node's checks. Simulated nodes share the machine's processes and network, so they skip the checks for those.
func Checks(b *node.Base, s Subject) []Check {
	m := &machine{Base: b, Subject: s}
	all := []Check{
		{Name: "disk", Limit: time.Minute, Replace: true, Probe: m.disk},
		{Name: "disk-space", Limit: time.Minute, Probe: m.diskSpace},
		{Name: "certificates", Probe: m.certificates},
	}
	if s.Time != "" {
		all = append(all, Check{Name: "clock", Every: 10 * time.Minute, Probe: m.clock})
	}
	if _, api := node.OwnServer(&s.Want); api {
		all = append(all, Check{Name: apiServer, Limit: 5 * time.Minute, Replace: true,
			Probe: func(ctx context.Context) error { return b.APIHealthy(ctx, &s.Want) }})
	}
	if len(s.Want.Etcd) > 0 {
		all = append(all, Check{Name: "etcd", Limit: 5 * time.Minute, Replace: true, Probe: m.etcd})
	}
	if filepath.Clean(b.Host.Root()) != "/" {
		return all
	}
	all = append(all, Check{Name: "memory", Limit: 5 * time.Minute, Probe: m.memory})
	if m.runs(kms.Unit) {
		all = append(all, Check{Name: "encryption", Every: 2 * time.Minute, Probe: func(ctx context.Context) error { return kms.Healthy(ctx, kms.Socket) }})
	}
	if m.runs(containerdUnit) {
		all = append(all, Check{Name: "containerd", Limit: 2 * time.Minute, Unit: containerdUnit, Replace: true, Probe: m.containerd})
	}
	if m.runs(kubeletUnit) {
		all = append(all, Check{Name: "kubelet", Limit: 2 * time.Minute, Unit: kubeletUnit, Replace: true, Probe: m.kubelet},
			Check{Name: "pod-network", Limit: 2 * time.Minute, Probe: m.podNetwork})
	}
	return all
}

const (
	containerdUnit = "containerd.service"
	kubeletUnit    = "kubelet.service"
)

func (m *machine) runs(unit string) bool {
	return slices.ContainsFunc(m.Want.Units, func(u plan.Unit) bool { return u.Name == unit && u.State == plan.Started })
}

func (m *machine) etcd(ctx context.Context) error {
	var errs []error
	for _, member := range m.Want.Etcd {
		if err := etcd.Healthy(ctx, member); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", member.Name, err))
		}
	}
	return errors.Join(errs...)
}

// certificates reports expired or otherwise invalid certificates. It ignores those that are only due, which the agent renews.
func (m *machine) certificates(context.Context) error {
	found, err := pki.Scan(m.Host, time.Now())
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUnknown, err)
	}
	var errs []error
	for _, c := range slices.Concat(found.Certificates, found.Authorities) {
		if c.State == pki.Bad {
			errs = append(errs, fmt.Errorf("%s: %s", c.Path, c.Problem))
		}
	}
	return errors.Join(errs...)
}
