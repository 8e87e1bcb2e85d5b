package move

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/peers"
	"rekindle/agent/plan"
	"rekindle/agent/store"
	"rekindle/operator/etcd/admin"
)

// Reconciler returns a reconciler with which an operator changes etcd's members. It never asks EC2, so it takes no member for gone.
func (e Etcd) Reconciler(records store.Records, logger *slog.Logger) *etcd.Reconciler {
	return &etcd.Reconciler{Records: records, Instance: etcd.ByOperator, Logger: logger, Query: etcd.Queries{
		Instances: func(context.Context, []string) (etcd.Instances, error) {
			return etcd.Instances{}, errors.ErrUnsupported
		},
		Dial: func(ctx context.Context, _ plan.Etcd, endpoints []peers.Endpoint) (peers.Cluster, error) {
			return e.Dial(ctx, endpoints)
		},
	}}
}

// Survey is what speaks for or against removing members now.
type Survey struct {
	Live       admin.LiveStatus
	APIServers []string // the addresses of those that run
}

// Survey asks the record's members. prefix is the API servers' --etcd-prefix.
func (e Etcd) Survey(ctx context.Context, record *etcd.Lineage, prefix string) (s Survey, err error) {
	client, err := e.Dial(ctx, record.Endpoints())
	if err != nil {
		return s, err
	}
	defer client.Close()

	keys, err := openKeyspace(ctx, client, record.Members, prefix)
	if err != nil {
		return s, err
	}
	s.Live = admin.QueryMembers(ctx, client)
	s.APIServers, err = keys.apiServers(ctx)
	return s, err
}

// Prefix returns where our API servers keep their objects in etcd.
func (o Ours) Prefix() string {
	if o.Plan == nil {
		return "/registry"
	}
	return plannedFlags(o.Plan, "kube-apiserver").list("etcd-prefix", "/registry")[0]
}

// Has reports whether etcd still lists a member of the record.
func (s Survey) Has(m etcd.Member) bool {
	return s.Live.View == nil || slices.ContainsFunc(s.Live.View.Members, func(there peers.Member) bool { return slices.Contains(there.PeerURLs, m.PeerURL) })
}

// remaining checks that the voters for which stays is true are healthy, and that one of them has an API server.
func (s Survey) remaining(record *etcd.Lineage, stays func(etcd.Member) bool) (all []admin.Objection) {
	for _, m := range record.Members {
		health, answers := s.Live.Health[m.Name]
		if votes := !m.Learner && s.Has(m); votes && stays(m) && (!answers || health.Problem() != "") {
			all = append(all, admin.Objection{Why: m.Name + " is not healthy, so the rest could lose their quorum",
				Remedy: "mend it first, or retire it first if it belongs to an old master"})
		}
	}

	leaving := slices.DeleteFunc(slices.Clone(record.Members), stays)
	if !slices.ContainsFunc(s.APIServers, func(address string) bool {
		return !slices.ContainsFunc(leaving, func(m etcd.Member) bool { return m.Address == address })
	}) {
		all = append(all, admin.Objection{Why: "no API server would be left", Remedy: "start one on the masters that stay"})
	}
	return all
}

// dependents returns the API servers that need an old member: the one on its machine, or all old
// ones if it is the last. With kubeadm's external etcd, they run on other machines.
func (s Survey) dependents(record *etcd.Lineage, m etcd.Member) []string {
	var ours []string
	for _, other := range record.Members {
		if other.IsOurs() {
			ours = append(ours, other.Address)
		}
	}

	isLast := len(record.Members)-len(ours) == 1
	switch {
	case isLast:
		return lacking(s.APIServers, ours)
	case slices.Contains(s.APIServers, m.Address):
		return []string{m.Address}
	}
	return nil
}

// AgainstRetiring returns the reasons not to retire a member now.
func (s Survey) AgainstRetiring(f Facts, m etcd.Member) (all []admin.Objection) {
	for _, address := range s.dependents(f.Record, m) {
		all = append(all, admin.Objection{Why: fmt.Sprintf("the API server on %s still runs, and its clients would hang", address),
			Remedy: "take it out of the load balancer, and move its kube-apiserver manifest out of /etc/kubernetes/manifests"})
	}
	if !HasBackup(f.Record, f.Backups) {
		all = append(all, admin.Objection{Why: "the new masters have not stored a backup yet", Remedy: "wait for it: `rekindle etcd list`"})
	}

	_, answers := s.Live.Health[m.Name]
	if !answers { // removing a silent voter only helps the others
		return all
	}
	if len(all) == 0 && m.IsForeign() {
		if step := beside(f); step.Name != stepRetire {
			all = append(all, admin.Objection{Why: "the step `" + step.Name + "` comes first", Remedy: step.Do})
		}
	}
	return append(all, s.remaining(f.Record, func(other etcd.Member) bool { return other.Name != m.Name })...)
}

// AgainstGoingBack returns the reasons not to remove the new masters' members now.
func (s Survey) AgainstGoingBack(record *etcd.Lineage) []admin.Objection {
	return s.remaining(record, func(m etcd.Member) bool { return !m.IsOurs() })
}

// AgainstAbandoning returns the reasons not to go back although etcd is silent. It fails if a member
// would have to leave, or if a later import would supersede the masters' backups.
func AgainstAbandoning(f Facts, silence error) ([]admin.Objection, error) {
	if slices.ContainsFunc(f.Record.Members, etcd.Member.IsOurs) || HasBackup(f.Record, f.Backups) {
		return nil, fmt.Errorf("%w; without a quorum, see docs/guides/move-in.md", silence)
	}
	return []admin.Objection{{
		Why:    "the old cluster does not answer: " + silence.Error(),
		Remedy: "start it again. If it is lost, go on, and then run `rekindle etcd import`",
	}}, nil
}
