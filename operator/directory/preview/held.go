package preview

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	"rekindle/agent/plan"
	"rekindle/agent/store"
	"rekindle/agent/versions"
	"rekindle/operator/directory"
)

// ReadRunning adds what the cluster runs. A publisher need not be allowed to read that.
func (s *Store) ReadRunning(ctx context.Context, records store.Records) {
	s.Running, _ = versions.Read(ctx, records)
	held, _ := versions.ReadHeld(ctx, records)
	s.Held = held.For(s.Running)
}

// againstPods names the changes in the nodes' plans that running pods cannot take.
func (s Store) againstPods(next directory.Content) (all []string) {
	if len(s.Running.Servers) == 0 || !s.Newest.HasSettings() {
		return nil
	}

	kinds, _ := next.Kinds(next.Arches()[:1]) // a check has reported the error
	for _, k := range kinds {
		old, now, revoked := heldPlans(s.Newest, next, k)
		if old == nil || now == nil {
			continue
		}

		refused := s.Held.Refused(old, now)
		if !s.assumed {
			refused = append(refused, s.Held.RefusedTokens(s.Running, old, now, revoked)...)
		}
		for _, why := range refused {
			if !slices.Contains(all, why.Error()) {
				all = append(all, why.Error())
			}
		}
	}
	return all
}

// heldPlans returns a node's two plans, or nil. The second keeps the first one's fields for the
// networks, as a node's does, because versions.Refused reports those.
func heldPlans(was, next directory.Content, k directory.Kind) (old, now *plan.Plan, revoked []string) {
	old, now, _ = plans(was, next, k)
	before, after := was.Config(k.Role, k.Pool).Readable.Kubernetes, next.Config(k.Role, k.Pool).Readable.Kubernetes
	networks := versions.NetworksOf(before)
	if reflect.DeepEqual(networks, versions.NetworksOf(after)) {
		return old, now, after.RevokedIssuers
	}

	in, err := next.Input(k)
	if err != nil {
		return nil, nil, nil
	}
	networks.Keep(&in.Config.Kubernetes)
	in.Manifest = nil // the programs do not matter
	old, _ = was.PlanWithoutPrograms(k)
	now, _ = plan.Make(in)
	return old, now, after.RevokedIssuers
}

// finalTokens names what a change of the tokens' issuers and audiences leaves behind, or ends.
func finalTokens(was, next directory.Content) (all []string) {
	master := directory.Kind{Role: "master", Arch: next.Arches()[0]}
	old, now, revoked := heldPlans(was, next, master)
	if old == nil || now == nil {
		return nil
	}

	named := func(p *plan.Plan) []string {
		holds := p.Holds()
		names := slices.Concat(holds[plan.Issuers], holds[plan.Audiences])
		return slices.Compact(slices.Sorted(slices.Values(names)))
	}
	stay := slices.Concat(named(now), revoked, []string{plan.Unreadable})
	for _, name := range named(old) {
		if !slices.Contains(stay, name) {
			all = append(all, fmt.Sprintf("masters go on accepting tokens of %s until "+
				"kubernetes.revokedIssuers lists it; a master with agent 0.2.0 refuses them at once", name))
		}
	}

	for _, name := range revoked {
		if !slices.Contains(was.Config("master", "").Readable.Kubernetes.RevokedIssuers, name) {
			all = append(all, fmt.Sprintf("all tokens of %s become invalid, also those of running pods", name))
		}
	}
	return all
}
