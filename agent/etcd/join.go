package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"rekindle/agent/etcd/peers"
	"rekindle/agent/plan"
	"rekindle/agent/store"
)

// join adds this node to the running cluster, one change and one compare-and-swap at a time. It first removes members that are gone,
// then adds this node as a learner. It returns the learner's configuration.
func (r *Reconciler) join(ctx context.Context, member plan.Etcd, facts Facts, was store.Version) ([]byte, error) {
	record := facts.Record
	c, err := r.dialChanger(ctx, member, facts, was)
	if err != nil {
		return nil, err
	}
	defer c.cluster.Close()
	if missing := c.unlisted(); len(missing) > 0 {
		return nil, c.recordUnlisted(ctx, missing)
	}
	switch change := record.Change; {
	case change == nil:
	case change.Instance != r.Instance:
		return nil, c.takeOver(ctx)
	case change.Kind == Add:
		return c.addLearner(ctx)
	default:
		return nil, c.finish(ctx)
	}
	if gone := c.goneMember(ctx); gone != nil {
		return nil, c.begin(ctx, Change{Kind: Remove, Member: gone.Name}, nil)
	}
	if learner := c.learner(); learner != "" {
		return nil, again("%s is joining", learner)
	}
	if m := c.misaddressed(); m != nil {
		return nil, c.readdress(ctx, *m)
	}
	own := r.self(member, freeName(record, member.Member))
	own.Learner = true
	if record.HasForeign() {
		own.PeerURL = member.PeerURLAt(own.Address)
	}
	return nil, c.begin(ctx, Change{Kind: Add, Member: own.Name}, &own)
}

// freeName returns a name for a new member: the instance ID, with a numeric suffix if the member of that name has moved to another
// instance with its volume.
func freeName(record *Lineage, id string) string {
	name := id
	for n := 2; record.Named(name) != nil; n++ {
		name = fmt.Sprintf("%s-%d", id, n)
	}
	return name
}

// changer carries out membership changes. Each step ends with a compare-and-swap or a call to etcd, and then the caller decides again.
type changer struct {
	*Reconciler
	member  plan.Etcd
	facts   Facts
	was     store.Version
	cluster peers.Cluster
	view    peers.View
}

// dialChanger connects to the other members and reads etcd's member list. The caller closes the changer's cluster.
func (r *Reconciler) dialChanger(ctx context.Context, member plan.Etcd, facts Facts, was store.Version) (*changer, error) {
	cluster, err := r.dial(ctx, member, facts.Record)
	if err != nil {
		return nil, again("no member to query: %v", err)
	}
	view, err := cluster.View(ctx)
	if err != nil {
		_ = cluster.Close()
		return nil, again("no quorum answers: %v", err)
	}
	return &changer{Reconciler: r, member: member, facts: facts, was: was, cluster: cluster, view: view}, nil
}

// begin records a change before it is made.
func (c *changer) begin(ctx context.Context, change Change, add *Member) error {
	record := c.facts.Record.clone()
	change.Instance = c.Instance
	record.Change = &change
	if add != nil {
		record.Members = append(record.Members, *add)
	}
	return c.swap(ctx, c.member.Name, record, c.was)
}

// end records that the change is complete.
func (c *changer) end(ctx context.Context, edit func(*Lineage)) error {
	record := c.facts.Record.clone()
	record.Change = nil
	edit(record)
	return c.swap(ctx, c.member.Name, record, c.was)
}

// unlisted returns etcd's members that are missing from the record because they were added manually. The record must list every voter.
func (c *changer) unlisted() []peers.Member {
	return slices.DeleteFunc(slices.Clone(c.view.Members), func(m peers.Member) bool { return c.listed(m) != nil })
}

// listed returns the record entry for an etcd member. It matches by peer URL, which is unique; a member has no name until it has started.
func (c *changer) listed(m peers.Member) *Member {
	return find(c.facts.Record.Members, func(r Member) bool { return slices.Contains(m.PeerURLs, r.PeerURL) })
}

// inView returns the etcd member for a record entry, or nil.
func (c *changer) inView(r Member) *peers.Member {
	i := slices.IndexFunc(c.view.Members, func(m peers.Member) bool { return slices.Contains(m.PeerURLs, r.PeerURL) })
	if i < 0 {
		return nil
	}
	return &c.view.Members[i]
}

// unknownInstance is the placeholder instance of a member that was found in etcd but not in the record.
const unknownInstance = "unknown"

// recordUnlisted adds members that only etcd lists to the record.
func (c *changer) recordUnlisted(ctx context.Context, missing []peers.Member) error {
	record := c.facts.Record.clone()
	for _, m := range missing {
		entry := Member{Name: m.Name, Instance: unknownInstance, Learner: m.Learner}
		if entry.Name == "" {
			entry.Name = fmt.Sprintf("%x", m.ID)
		}
		if len(m.PeerURLs) > 0 {
			entry.PeerURL = m.PeerURLs[0]
		}
		if len(m.ClientURLs) > 0 && AddressIn(m.ClientURLs[0]) != "" { // without an address it cannot be dialled
			entry.ClientURL, entry.Address = m.ClientURLs[0], AddressIn(m.ClientURLs[0])
		}
		if m.Name != "" && record.HasForeign() {
			entry.Instance = Foreign
		}
		c.Logger.Warn("etcd has a member that the lineage did not list", "etcd", c.member.Name, "member", entry.Name)
		if known := record.Named(entry.Name); known != nil { // its URL was changed
			known.PeerURL, known.Learner = entry.PeerURL, entry.Learner
			if !known.IsOurs() && entry.Address != "" {
				known.ClientURL, known.Address = entry.ClientURL, entry.Address
			}
			continue
		}
		record.Members = append(record.Members, entry)
	}
	return c.swap(ctx, c.member.Name, record, c.was)
}

// goneMember returns a member that must be removed before another can join: this instance's previous member, whose disk is gone, or one
// that can never come back.
func (c *changer) goneMember(ctx context.Context) *Member {
	record := c.facts.Record
	if own := record.on(c.Instance); own != nil {
		return own
	}
	return find(record.Members, func(m Member) bool { return c.gone(ctx, m) })
}

// learner returns the name of the member that is joining, if any. etcd allows one learner at a time.
func (c *changer) learner() string {
	if m := find(c.facts.Record.Members, func(m Member) bool { return m.Learner }); m != nil {
		return m.Name
	}
	return ""
}

// takeOver resolves another instance's change if that instance is gone or the change is stuck. A learner is removed whatever its state,
// so that a delayed request for it fails in etcd.
func (c *changer) takeOver(ctx context.Context) error {
	change := *c.facts.Record.Change
	if c.facts.Instances == nil {
		c.facts.Instances = c.instances(ctx, c.member.Name, c.facts.Record)
	}
	if !c.facts.Instances.Gone[change.Instance] && !c.facts.Stuck {
		return again("%s is about to %s %s", change.Instance, change.Kind, change.Member)
	}
	c.Logger.Warn("taking over a change of membership", "etcd", c.member.Name, "change", change.Kind, "of", change.Member, "from", change.Instance)
	return c.resolve(ctx)
}

// resolve ends an abandoned change. A promotion that etcd has already made is kept. Anything else becomes a removal, which is recorded
// first.
func (c *changer) resolve(ctx context.Context) error {
	change := *c.facts.Record.Change
	target := c.facts.Record.Named(change.Member)
	if target == nil {
		return c.end(ctx, func(*Lineage) {})
	}
	if there := c.inView(*target); change.Kind == Promote && there != nil && !there.Learner {
		return c.end(ctx, func(r *Lineage) { r.Named(change.Member).Learner = false })
	}
	record := c.facts.Record.clone()
	record.Named(change.Member).Learner = target.Learner && change.Kind != Promote // the promotion may still take effect
	record.Change = &change
	change.Kind, change.Instance = Remove, c.Instance
	return c.swap(ctx, c.member.Name, record, c.was)
}

// finish completes this instance's change.
func (c *changer) finish(ctx context.Context) error {
	if c.facts.Record.Change.Kind != Remove {
		return c.resolve(ctx)
	}
	targets := append([]string{c.facts.Record.Change.Member}, c.facts.Record.Change.Also...)
	// Remove dead members first: etcd refuses to remove a running member while they count towards the quorum.
	slices.SortStableFunc(targets, func(a, b string) int { return c.running(ctx, a) - c.running(ctx, b) })
	for _, name := range targets {
		target := c.facts.Record.Named(name)
		if target == nil {
			continue
		}
		there := c.inView(*target)
		if there == nil { // already removed from etcd, or never added
			continue
		}
		switch err := c.cluster.Remove(ctx, there.ID); {
		case errors.Is(err, peers.ErrUnhealthy):
			return c.removeAnother(ctx, name)
		case err != nil && !errors.Is(err, peers.ErrNotFound):
			return again("removing %s: %v", name, err)
		}
	}
	return c.end(ctx, func(r *Lineage) {
		for _, name := range targets {
			r.drop(name)
		}
	})
}

// running returns 1 for a member that may be running, and 0 for one that is gone.
func (c *changer) running(ctx context.Context, name string) int {
	m := c.facts.Record.Named(name)
	if m == nil || c.gone(ctx, *m) {
		return 0
	}
	return 1
}

// gone reports whether a member is gone. It queries EC2 at most once per changer.
func (c *changer) gone(ctx context.Context, m Member) bool {
	if c.facts.Instances == nil {
		c.facts.Instances = c.instances(ctx, c.member.Name, c.facts.Record)
	}
	return (&assessment{Facts: c.facts}).gone(m)
}

// removeAnother adds a dead member to the removal, because etcd refuses to remove a running member until the dead one is removed.
func (c *changer) removeAnother(ctx context.Context, refused string) error {
	record := c.facts.Record
	other := find(record.Members, func(m Member) bool { return !record.Change.removes(m.Name) && c.gone(ctx, m) })
	if other == nil {
		return again("removing %s would endanger the quorum now", refused)
	}
	change := *record.Change
	change.Also = append(slices.Clone(change.Also), other.Name)
	return c.begin(ctx, change, nil)
}

// connectedFor is how long all voters must have been connected before etcd adds a member (HealthInterval in its source).
const connectedFor = 5 * time.Second

// makeRoom removes a dead voter after etcd refused to add this node's member. When the addition started, the voter was not known to be
// gone: EC2 did not respond, or the instance was still shutting down. The same change undoes the addition, which then starts over.
func (c *changer) makeRoom(ctx context.Context, own string, refused error) error {
	since := time.Time{}
	c.memory().of(c.member.Name, func(w *clusterMemory) { since = w.since })
	if time.Since(since) > connectedFor { // before that, etcd refuses even if all voters are healthy
		if dead := find(c.facts.Record.Members, func(m Member) bool { return m.Name != own && c.gone(ctx, m) }); dead != nil {
			return c.begin(ctx, Change{Kind: Remove, Member: own, Also: []string{dead.Name}}, nil)
		}
	}
	return again("adding %s: %v", own, refused)
}

// addLearner adds the learner that the record already lists to etcd, and returns its configuration.
func (c *changer) addLearner(ctx context.Context) ([]byte, error) {
	own := c.facts.Record.Named(c.facts.Record.Change.Member)
	if own == nil {
		return nil, c.end(ctx, func(*Lineage) {})
	}
	there := c.inView(*own)
	if own.Lost != "" || there != nil && there.Name != "" { // the member has run before, but its data is not here
		return nil, c.resolve(ctx)
	}
	if there == nil {
		switch _, err := c.cluster.AddLearner(ctx, own.PeerURL); {
		case errors.Is(err, peers.ErrUnhealthy):
			return nil, c.makeRoom(ctx, own.Name, err)
		case err != nil:
			return nil, again("adding %s: %v", own.Name, err)
		}
	}
	marker := c.marker(c.facts.Record, own.Name, false)
	if own.PeerURL != c.member.PeerURLOf(own.Name) {
		marker.PeerURL = own.PeerURL
	}
	if err := c.Disk.Mark(ctx, c.member, marker); err != nil {
		return nil, err
	}
	if err := c.Reports.Clear(c.member); err != nil {
		return nil, err
	}
	return c.config(c.member, marker, "existing", c.peersOf(*own))
}

// peersOf returns etcd's other members, as name=URL. etcd refuses an initial-cluster that lacks one. A new member can be a voter before
// it has published its name, which the record then supplies.
func (c *changer) peersOf(own Member) (others []string) {
	for _, m := range c.view.Members {
		entry := c.listed(m)
		if entry != nil && !slices.Contains(m.PeerURLs, own.PeerURL) {
			others = append(others, cmp.Or(m.Name, entry.Name)+"="+m.PeerURLs[0])
		}
	}
	return others
}
