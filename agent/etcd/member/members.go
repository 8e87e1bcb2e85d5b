// Package member manages the etcd members on this node.
package member

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/peers"
	"rekindle/agent/node"
	"rekindle/agent/pki"
	"rekindle/agent/plan"
	"rekindle/agent/status/progress"
	"rekindle/agent/store"
	"rekindle/agent/versions"
)

// ec2Timeout bounds one EC2 query for an etcd decision. Most decisions do not need the result, and those that do are retried.
const ec2Timeout = 10 * time.Second

// Members manages this node's etcd members.
type Members struct {
	*node.Base
	// StepAside takes this master out of service before its members stop answering. Only Run needs it.
	StepAside func(ctx context.Context, why string) (back func())
	// SuspendAPI is called when the main member is stopped without stepping aside. It is optional.
	SuspendAPI func(context.Context)
	// OthersServe reports whether the API can spare this master. Only Run needs it.
	OthersServe func(context.Context) bool
	// Candidate decides when a learner beside a single voter is promoted. Without it, that happens at once.
	Candidate *Candidate
	// Memory is what the successive reconcilers keep.
	Memory etcd.Memory

	hasRun  atomic.Bool // a Run has ended
	checked sync.Map    // the lineage that CheckQuorum has last read, by cluster
	halted  sync.Map    // its keys are the units and manifests for TakeHalted
}

// Reconciler returns a reconciler for this node's etcd members.
func (m *Members) Reconciler(in *node.Inputs) *etcd.Reconciler {
	states := &etcd.InstanceStates{Self: in.Facts.Instance.ID, Memory: &m.Memory,
		Describe: in.Clients.DescribeInstances}
	return &etcd.Reconciler{
		Records: in.Records, Instance: in.Facts.Instance.ID, Path: m.Host.Path, Logger: m.Logger,
		Store: store.Name(in.Config.Store), Region: cmp.Or(in.Config.AWS.Region, in.Facts.Instance.Region),
		Disk:    &etcd.Directory{Blobs: in.Records, Path: m.Host.Path, Logger: m.Logger},
		Reports: etcd.ReportFiles{Dir: in.StatePath}, Successors: etcd.SuccessorFiles{Dir: in.StatePath},
		Query: etcd.Queries{
			Trace: in.Records.Trace,
			Backups: func(ctx context.Context, cluster string) ([]backup.Entry, error) {
				entries, err := backup.List(ctx, in.Records, cluster)
				return backup.Candidates(entries, etcd.AnyGeneration), err
			},
			Written: func(ctx context.Context, cluster string) (time.Time, error) {
				return etcd.LastWritten(ctx, in.Records, cluster)
			},
			Instances: func(ctx context.Context, ids []string) (etcd.Instances, error) {
				ctx, cancel := context.WithTimeout(ctx, ec2Timeout)
				defer cancel()
				return states.Query(ctx, ids)
			},
			Dial: func(ctx context.Context, member plan.Etcd, endpoints []peers.Endpoint) (peers.Cluster, error) {
				return m.Dial(ctx, in.Facts.Instance.PrivateIPv4, member, endpoints)
			},
		},
		Halt:      func(ctx context.Context, member plan.Etcd) error { return m.haltEtcd(ctx, in, member) },
		HasLeader: etcd.HasLeader,
		Promotion: func(ctx context.Context, member plan.Etcd, voter etcd.Member) etcd.Promotion {
			return m.promotion(ctx, in, member, voter)
		},
		NoBackups: in.Config.Etcd.Backup.Disabled,
		Hosts: func(ctx context.Context, member plan.Etcd, lines []byte) error {
			_, err := m.Host.Block(ctx, "/etc/hosts", "etcd-"+member.Name, lines)
			return err
		},
		Observe: m.recordDecision,
		OnBuilt: func(member plan.Etcd, request etcd.Build, built etcd.Built, took time.Duration) {
			m.recordBuilt(member, request, built, took)
			if member.Name == "main" && len(request.Rollback) > 0 {
				m.settleWayBack(in.Records, built.Backup)
			}
		},
		Memory: &m.Memory,
	}
}

// Preparer adapts a Reconciler to apply.Etcd.
type Preparer struct{ *etcd.Reconciler }

// readKey is the context key of a function that reads certificates that are not on disk yet.
type readKey struct{}

// Prepare implements apply.Etcd.
func (d Preparer) Prepare(ctx context.Context, member plan.Etcd, read func(string) ([]byte, error), first func() bool) ([]byte, error) {
	return d.Reconciler.PrepareAfter(context.WithValue(ctx, readKey{}, read), member, first)
}

// Dial connects to members with the plan's client certificate. own is this node's address.
func (m *Members) Dial(ctx context.Context, own netip.Addr, member plan.Etcd, endpoints []peers.Endpoint) (*peers.Client, error) {
	secure, err := m.etcdTLS(ctx, member)
	if err != nil {
		return nil, err
	}
	o := peers.Options{Endpoints: endpoints, TLS: secure, Logger: m.Logger}
	if own.IsLoopback() {
		o.LocalAddr = net.IP(own.AsSlice())
	}
	return peers.Dial(ctx, o)
}

func (m *Members) etcdTLS(ctx context.Context, member plan.Etcd) (*tls.Config, error) {
	if member.ClientCert == "" {
		return nil, nil
	}
	read, ok := ctx.Value(readKey{}).(func(string) ([]byte, error))
	if !ok {
		read = m.Host.Read
	}
	return pki.ClientTLS(read, member.ClientCert, member.ClientKey, member.TrustedCA)
}

// BackUp takes a full backup of this node's member.
func (m Local) BackUp(ctx context.Context, member plan.Etcd, reason backup.Reason) error {
	record, err := m.reconciler.Lineage(ctx, member.Name)
	if err != nil || record == nil || record.State != etcd.Running {
		return err
	}
	spool, err := m.Host.Path(m.settings.Backup.SpoolDir)
	if err != nil {
		return err
	}
	for _, own := range record.Members {
		if own.Instance != m.cloud.Instance.ID || own.ClientURL == "" {
			continue
		}
		defer progress.Waiting(ctx, "etcd "+member.Name+": backup", "a full backup before another version runs")()
		self := own.Endpoint()
		client, err := m.Dial(ctx, m.cloud.Instance.PrivateIPv4, member, []peers.Endpoint{self})
		if err != nil {
			return err
		}
		defer client.Close()
		local, err := client.Local(self)
		if err != nil {
			return err
		}
		runs, _ := versions.Read(ctx, m.cloud.Records) // a backup is worth more than its version
		taker, err := backup.NewTaker(backup.Options{
			Etcd: local, Blobs: m.cloud.Records, Records: m.cloud.Records, Cluster: member.Name, UID: record.UID, Generation: record.Generation,
			Member: own.Name, Reason: reason, SpoolDir: spool, Fence: etcd.Fence(m.cloud.Records, member.Name, record), Log: m.Logger,
			Kubernetes: runs.KubernetesVersion(),
		})
		if err != nil {
			return err
		}
		entry, _, err := taker.Take(ctx)
		if err == nil {
			m.Logger.Info("backup taken before another version runs", "etcd", member.Name, "backup", entry.ID)
		}
		return err
	}
	return nil
}
