package member

import (
	"context"

	"rekindle/agent/etcd"
	"rekindle/agent/plan"
	"rekindle/internal/sleep"
)

// yieldToOldMasters keeps this master aside while a move is undone. `rekindle move back` waits for that before it removes the member.
func (m *Members) yieldToOldMasters(ctx context.Context, reconciler *etcd.Reconciler, member plan.Etcd) {
	await := func(returned bool) bool {
		for sleep.For(ctx, watchEvery) == nil {
			record, _, err := reconciler.RecentLineage(ctx, member.Name, 2*watchEvery)
			switch {
			case err != nil, record == nil:
			case (record.Move == etcd.Returned) == returned:
				return true
			case !record.HasForeign(): // a move begins before any master has a member
				return false
			}
		}
		return false
	}

	for await(true) {
		back := m.StepAside(ctx, "the cluster goes back to its old masters")
		await(false)
		back()
	}
}
