package repair

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"rekindle/agent/health/probe"
	"rekindle/agent/kubelet"
	"rekindle/agent/plan"
	"rekindle/internal/egress"
)

// Subject is the input of the checks. The agent saves it on the node, so `rekindle health` can run the same checks on its own.
type Subject struct {
	// Want is the part of the plan that the checks need.
	Want plan.Plan `json:"want"`
	// Time, if set, is a URL whose Date header is the reference time.
	Time string `json:"time,omitempty"`
	// TimeRoute is the route to that URL.
	TimeRoute egress.Route `json:"timeRoute,omitzero"`
}

// subjectOf reduces a plan to what the checks need, so that other changes do not restart the watcher.
func subjectOf(want *plan.Plan, time string) Subject {
	s := Subject{Time: time, Want: plan.Plan{Node: want.Node, Etcd: want.Etcd}}
	for _, u := range want.Units {
		s.Want.Units = append(s.Want.Units, plan.Unit{Name: u.Name, State: u.State})
	}

	// These tell whether the node has an API server and where, and which files have its settings.
	for _, c := range want.Certs {
		s.Want.Certs = append(s.Want.Certs, plan.Cert{Path: c.Path, Kubeconfig: c.Kubeconfig})
	}
	for _, f := range want.Files {
		if strings.HasPrefix(f.Path, kubelet.ManifestDir) || plan.IsSysctlSource(f.Path) || kubelet.IsSettingsFile(f.Path) {
			s.Want.Files = append(s.Want.Files, plan.File{Path: f.Path})
		}
	}
	return s
}

// The checks that the watcher treats specially. apiServer checks a master's own API server.
const (
	apiServer = "api-server"
	diskCheck = "disk"
	etcdCheck = "etcd"
)

// policy says which probes are health checks, and what follows from a failure. Operators' scripts depend on the names.
var policy = []Check{
	{Name: diskCheck, of: probe.Disk, Limit: time.Minute, Replace: true},
	{Name: "disk-space", of: probe.DiskSpace, Limit: time.Minute},
	{Name: "certificates", of: probe.Certificates},
	{Name: "clock", of: probe.Clock, Every: 10 * time.Minute},
	{Name: apiServer, of: probe.APIServer, Limit: 5 * time.Minute, Replace: true},
	{Name: etcdCheck, of: probe.Etcd, Limit: 5 * time.Minute, Replace: true},
	{Name: "memory", of: probe.Memory, Limit: 5 * time.Minute},
	{Name: "encryption", of: probe.KMS, Every: 2 * time.Minute},
	{Name: "containerd", of: probe.Containerd, Limit: 2 * time.Minute, Unit: probe.ContainerdUnit, Replace: true},
	{Name: "kubelet", of: probe.Kubelet, Limit: 2 * time.Minute, Unit: probe.KubeletUnit, Replace: true},
	{Name: "pod-network", of: probe.PodNetwork, Limit: 2 * time.Minute},
	{Name: "settings", of: probe.Settings, Every: time.Minute},
	{Name: "runtime", of: probe.Runtime, Limit: time.Minute},
	{Name: "new-pod", of: probe.NewPod, Limit: time.Minute},
}

// checksOf returns the checks whose probes a machine has.
func checksOf(m probe.Machine) (all []Check) {
	for _, c := range policy {
		if m.Has(c.of) {
			c.Probe = func(ctx context.Context) error { return errorOf(m.Run(ctx, c.of)) }
			all = append(all, c)
		}
	}
	return all
}

// failedMember names the etcd cluster whose local member has failed its check.
type failedMember string

func (m failedMember) Error() string { return string(m) }

// errorOf returns one probe's results as a check's error.
func errorOf(found []probe.Failure) error {
	var errs []error
	for _, f := range found {
		err := errors.New(f.Why)
		switch {
		case f.Unknown:
			err = fmt.Errorf("%w: %w", ErrUnknown, err)
		case f.Probe == probe.Etcd:
			err = fmt.Errorf("%w: %w", failedMember(strings.TrimPrefix(f.Component, probe.ComponentEtcd)), err)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
