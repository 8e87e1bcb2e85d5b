package move

import (
	"context"
	"slices"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/sleep"
)

const (
	// leavesWithin is how long the new masters' API servers may take to leave the Service. Those of released agents never do.
	leavesWithin = 20 * time.Second
	// servesFor is how long an API server goes on after that: its pod's grace period.
	servesFor = 30 * time.Second
)

// ServesOurs reports whether a new master has an API server in the Service.
func (s Survey) ServesOurs(record *etcd.Lineage) bool {
	return slices.ContainsFunc(record.Members, func(m etcd.Member) bool { return m.IsOurs() && slices.Contains(s.APIServers, m.Address) })
}

// AwaitAside waits until the new masters' API servers have ended, and reports whether they did.
func (e Etcd) AwaitAside(ctx context.Context, record *etcd.Lineage, prefix string) bool {
	leaving, cancel := context.WithTimeout(ctx, leavesWithin)
	defer cancel()
	for sleep.For(leaving, time.Second) == nil {
		if s, err := e.Survey(leaving, record, prefix); err == nil && !s.ServesOurs(record) {
			return sleep.For(ctx, servesFor) == nil
		}
	}
	return false
}
