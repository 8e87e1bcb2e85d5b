package move

import (
	"context"
	"slices"
	"time"

	"rekindle/agent/etcd"
	"rekindle/internal/sleep"
)

const (
	// leavesWithin is how long the new masters' API servers may take to leave the Service. One whose agent is down never does.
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
	return awaitEnd(ctx, func(ctx context.Context) bool {
		s, err := e.Survey(ctx, record, prefix)
		return err == nil && !s.ServesOurs(record)
	})
}

// awaitEnd waits until the API servers have left the Service, and then for their whole grace period.
func awaitEnd(ctx context.Context, haveLeft func(context.Context) bool) bool {
	leaving, cancel := context.WithTimeout(ctx, leavesWithin)
	defer cancel()
	for sleep.For(leaving, time.Second) == nil {
		if !haveLeft(leaving) {
			continue
		}

		select {
		case <-time.After(servesFor): // jitter could cut it short
			return true
		case <-ctx.Done():
			return false
		}
	}
	return false
}
