package etcd

import "fmt"

const (
	hintCopiedStore = "correct `store`. For a rehearsal, make a store with `rekindle etcd clone`. If this store is to replace the other, " +
		"run `rekindle etcd failover` on it: see docs/guides/failover.md"
	hintMoved = "scale this group to zero once the new cluster works: only these disks have the last writes. To come back to this store, " +
		"see docs/guides/failover.md"
	hintOutdated = "restore the newest version of etcd/*/lineage.json in the store. If it is lost, run `rekindle etcd adopt` on a master " +
		"that runs etcd, or anywhere if none does"
	hintReplicated = "deny s3:Replicate* in this bucket's policy: see docs/guides/failover.md"

	replicatedOver = "the old store's lineage was copied over this one's after the failover"
)

// afterFailover applies if the cluster has left this store (rule 13), also while the store does not answer.
var afterFailover = []Rule{
	{
		Name: "halt failed over",
		When: func(s *assessment) bool { return s.failedOver() && s.busy() },
		Then: Halt,
		Why:  (*assessment).elsewhere,

		Means:  "etcd is running, but the cluster has failed over to another store; the agent stops it",
		Remedy: "as for `failed over`",
		Needs:  operatorNow,
	},
	{
		Name: "failed over",
		When: (*assessment).failedOver,
		Then: Stop,
		Why:  (*assessment).elsewhere,
		Hint: hintMoved,

		Means:  "the cluster has failed over to another store",
		Remedy: "To keep this node, give it the new `store`",
		Needs:  operatorNow,
	},
}

// otherStore applies if the record came from another store (rule 13). It allows as little as one that cannot be read.
var otherStore = []Rule{
	{
		Name: "put back",
		When: (*assessment).mayPutBack,
		Then: PutBack,
		Why:  why(replicatedOver),
		Hint: hintReplicated,

		Means: "after a failover, the old store's lineage record was replicated over this one's; the agent restores the last " +
			"version",
		Needs: operatorNow,
	},
	{
		Name: "run on copy",
		When: func(s *assessment) bool {
			return s.onCopy() && s.ranHere() && !s.Reported && s.Found.Marker.UID == s.Record.Unfenced().UID && !s.older()
		},
		Then: Start,
		Why:  (*assessment).elsewhere,
		Hint: hintCopiedStore,

		Means:  "the store is a copy of another; the member starts from its own data, because it last ran here",
		Remedy: "Add --moved if the masters keep their data",
		Needs:  operatorNow,
	},
	{
		Name: "copy",
		When: func(s *assessment) bool { return s.onCopy() && !s.busy() },
		Then: Stop,
		Why:  (*assessment).elsewhere,
		Hint: hintCopiedStore,

		Means: "the store is a copy of another, and there is no data that may start on it",
		Needs: operatorNow,
	},
}

// outdatedRecord applies if the record is older than what happened (rule 14), as in a replica that lags or after an older version was
// put back.
var outdatedRecord = []Rule{
	{
		Name: "newer backups",
		When: func(s *assessment) bool { return !s.busy() && s.backupsAhead() },
		Then: Stop,
		Why: func(s *assessment) string {
			return fmt.Sprintf("the lineage is out of date: it says that generation %d is %s, but the store has the later backup %s",
				s.Record.Generation, s.Record.State, s.Backups.Entries[0].ID)
		},
		Hint: hintOutdated,

		Means: "a backup shows that the cluster went on after the lineage record was written",
		Needs: operatorNow,
	},
	{
		Name: "relist",
		When: func(s *assessment) bool { return s.busy() && s.unlisted() && s.seat() != nil },
		Then: Relist,
		Why: func(s *assessment) string {
			return fmt.Sprintf("the lineage is out of date: a quorum has %s as a member, and the lineage does not", s.Found.Marker.Member)
		},

		Means: "a quorum has this member, and an outdated lineage record does not; the node writes its entry again",
	},
}

func (s *assessment) failedOver() bool { return s.movedTo() != "" }

// movedTo returns the store that the cluster has failed over to, by the fence or by this node's note, or "".
func (s *assessment) movedTo() string {
	switch {
	case s.Record != nil && s.Record.MovedTo != "" && s.Record.MovedTo != s.Store:
		return s.Record.MovedTo
	case s.Successor != nil && s.Successor.Store != s.Store && s.replaced():
		return s.Successor.Store
	}
	return ""
}

// replaced reports whether the successor is newer than both the record and the data, as far as there are any.
func (s *assessment) replaced() bool {
	if s.Record != nil && !s.Successor.replaces(s.Record.UID, s.Record.Generation) {
		return false
	}
	if s.marked() {
		return s.Successor.replaces(s.Found.Marker.UID, s.Found.Marker.Generation)
	}
	return s.Record != nil
}

func (s *assessment) onCopy() bool { return s.Record.cameInto(s.Store) }

// mayPutBack reports whether the record has overwritten that of a cluster that lives on this store. A former record alone does not show
// that, since a failover may have been given up. The old store's fence does, and so does a member that runs.
func (s *assessment) mayPutBack() bool {
	fence := s.Record.MovedTo != ""
	runs := s.busy() && s.marked() && FailedOverSince(s.Record.Generation, s.Found.Marker.Generation)
	if !s.onCopy() || !fence && !runs {
		return false
	}
	if s.Overwritten == nil {
		s.missing = NeedOverwritten
		return false
	}

	last := s.Overwritten.Record
	return last != nil && last.Store == s.Store && last.succeeds(s.Record)
}

func failedOverTo(name string) string { return "the cluster has failed over to the store " + name }

func (s *assessment) elsewhere() string {
	switch {
	case s.failedOver():
		return failedOverTo(s.movedTo())
	case s.Overwritten != nil && s.Overwritten.Unknown != nil:
		return fmt.Sprintf("%s, and the earlier versions cannot be read: %v; "+
			"allow s3:GetObjectVersion on etcd/*/lineage.json, or restore its last version by hand", replicatedOver, s.Overwritten.Unknown)
	case s.Record.MovedTo != "":
		return replicatedOver + ": stop the replication"
	}
	return fmt.Sprintf("the store %s is a copy: its lineage belongs to %s", s.Store, s.Record.Store)
}

// backupsAhead reports whether a backup shows that the cluster went on after the record was written. Only a cluster that has served has
// backups.
func (s *assessment) backupsAhead() bool {
	entries := s.backups().Entries
	if len(entries) == 0 {
		return false
	}
	givenUp := s.Expendable && entries[0].Generation < s.Record.Generation // rule 20
	return entries[0].Generation > s.Record.Generation || s.Record.State == Creating && s.empty() && !givenUp
}

// unlisted reports whether the data is of the record's generation, but the record does not say where its member runs.
func (s *assessment) unlisted() bool {
	return !s.older() && (s.me() == nil || s.me().Instance == unknownInstance)
}
