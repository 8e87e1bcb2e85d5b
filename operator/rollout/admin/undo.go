package admin

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"rekindle/agent/assets"
	"rekindle/agent/versions"
)

// Undo is what `rekindle rollout undo` publishes.
type Undo struct {
	assets.Entry        // the earlier publication; Objects includes those of the loans
	Config       []byte // its cluster.yaml, or nil
	// Later are the servers' versions with a later minor version than Config has. Loans add the assets of those that it lacks.
	Later []string
	Loans []assets.Loan
	// Halfway is set if no later publication is stable, so that the undo ends an unfinished roll-out.
	Halfway bool
	// RolledBack is set if etcd has the data of its Kubernetes again, so that the masters go back to that too.
	RolledBack bool
	// Edits are the settings in which Config differs from the publication's, such as "etcd.version: 3.7.3".
	Edits []string
	// NodesFirst is set if only the nodes without an API server go back to the Kubernetes of Target, the publication that was asked for.
	// Entry is then the last stable publication. A second undo to Target takes the masters back.
	NodesFirst bool
	Target     assets.Publication
}

// PlanUndo returns the undo to the publication with this serial or ID prefix. "" stands for the last one that was stable.
func (s State) PlanUndo(ctx context.Context, name string) (u Undo, err error) {
	if u.Entry, err = s.Find(ctx, name); err != nil {
		return u, err
	}
	if u.Config, err = u.Cluster(ctx, s.Store); err != nil {
		return u, err
	}
	u.Halfway = slices.Index(s.proved(), u.ID) == 0

	servers, err := s.serverVersions(ctx)
	if err != nil {
		return u, err
	}
	own, runs := versionsIn(u.Config), s.Record.Running
	u.Target, u.RolledBack = u.Publication, runs.MayReturnTo(own.Kubernetes)
	downgrades := !u.RolledBack && runs.CanRead(own.Kubernetes)
	if downgrades && !runs.AreAheadOf(own.Kubernetes) {
		if err := s.nodesFirst(ctx, &u); err != nil {
			return u, err
		}
	}

	u.Later = own.LaterMinors(servers)
	for _, version := range u.Later {
		lender, err := s.lender(ctx, version)
		if err != nil {
			return u, err
		}
		u.borrow(lender, version)
	}

	if u.RolledBack || downgrades {
		u.Later = versions.Server{Etcd: versionsIn(u.Config).Etcd}.LaterMinors(servers)
	}
	if downgrades {
		err = u.keepEtcd()
	}
	return u, err
}

// borrow adds a publication's assets of one version.
func (u *Undo) borrow(lender assets.Entry, version string) {
	objects := assets.WithVersion(u.Objects, lender.Objects, version)
	if len(objects) > len(u.Objects) {
		u.Objects, u.Loans = objects, append(u.Loans, assets.Loan{From: lender.Publication, Version: version})
	}
}

// undoTarget returns the last publication that was stable and is not refused. If that is the newest, it returns the last such one
// with other files. If the records know none, it returns the one before the newest.
func (s State) undoTarget(ctx context.Context) (assets.Entry, error) {
	proved := s.proved()
	newestIsStable := slices.Index(proved, s.Newest.ID) == 0
	for _, id := range proved {
		e, err := s.read(ctx, id)
		if err != nil {
			return assets.Entry{}, err
		}
		if !newestIsStable || !s.Serves(e.Entry) {
			return e.stored()
		}
	}

	entries, err := s.walk(ctx, func(entries []entry) bool { return len(entries) == 2 })
	if err != nil {
		return assets.Entry{}, err
	}
	if len(entries) < 2 {
		return assets.Entry{}, fmt.Errorf("there is no earlier publication; %w", ErrUnknown)
	}
	if newestIsStable && s.isRefused(entries[1].Publication) { // a second undo must not bring the mistake back
		return entries[0].stored()
	}
	return entries[1].stored()
}

// serverVersions returns what the servers run, and what they try now: such a turn may end before they see the undo.
func (s State) serverVersions(ctx context.Context) ([]versions.Server, error) {
	all := slices.Collect(maps.Values(s.Record.Running.Servers))
	for _, p := range s.Record.Publications {
		if !s.serverTries(p.Publication) {
			continue
		}

		e, err := s.read(ctx, p.ID)
		if err != nil {
			return nil, err
		}
		cluster, _ := e.Cluster(ctx, s.Store) // a damaged publication must not prevent its undo
		all = append(all, versionsIn(cluster))
	}
	return all, nil
}

func (s State) serverTries(p assets.Publication) bool {
	for _, role := range s.Record.Roles {
		for _, turn := range role.Turns {
			if role.Server && turn.Publication == p.Short() {
				return !s.isRefused(p)
			}
		}
	}
	return false
}

// lender returns the best publication with assets of a version, or the zero value.
func (s State) lender(ctx context.Context, version string) (assets.Entry, error) {
	for _, p := range s.Record.Lenders(s.Newest.Publication) {
		e, err := s.read(ctx, p.ID)
		if err != nil || assets.HasVersion(e.Objects, version) {
			return e.Entry, err
		}
	}
	return assets.Entry{}, nil
}
