package etcd

import "fmt"

// unreadableRecord applies while the store does not answer. Only data that last ran on this instance may start.
var unreadableRecord = []Rule{
	{
		Name: "start unknown",
		When: func(s *assessment) bool { return s.RecordUnknown != nil && s.ranHere() && !s.Reported },
		Then: Start,
		Why: func(s *assessment) string {
			return fmt.Sprintf("own data of generation %d; the lineage cannot be read (%v)",
				s.Found.Marker.Generation, s.RecordUnknown)
		},

		Means:  "the lineage cannot be read from the store; the member starts from its own data, because it last ran here",
		Remedy: "make the store readable again",
		Needs:  operatorNow,
	},
	{
		Name: "unknown",
		When: func(s *assessment) bool { return s.RecordUnknown != nil },
		Then: Wait,
		Why: func(s *assessment) string {
			return fmt.Sprintf("the lineage cannot be read: %v", s.RecordUnknown)
		},
		Hint: hintRead,

		Means: "the lineage cannot be read from the store, and there is no data that may start without it",
		Needs: operatorNow,
	},
}

// noRecord applies if the store has no lineage. A cluster is created only if nothing shows that one existed (rule 10).
var noRecord = []Rule{
	{
		Name: "run without record",
		When: func(s *assessment) bool { return s.Record == nil && s.busy() && s.marked() },
		Then: Start,
		Why:  why("the lineage is gone from the store; etcd keeps running"),
		Hint: hintAdopt,

		Means: "etcd is running, but its lineage record is missing from the store",
		Needs: operatorNow,
	},
	{
		Name: "adopt data",
		When: func(s *assessment) bool { return s.Record == nil && (!s.empty() || s.marked()) },
		Then: Stop,
		Why:  why("this node was a member of a cluster, and the store has no lineage"),
		Hint: hintAdopt,

		Means: "there is data or a marker, but no lineage record",
		Needs: operatorNow,
	},
	{
		Name: "unknown trace",
		When: func(s *assessment) bool { return s.Record == nil && s.trace().Unknown != nil },
		Then: Wait,
		Why: func(s *assessment) string {
			return fmt.Sprintf("cannot determine whether a cluster existed in this store: %v", s.Trace.Unknown)
		},
		Hint: "allow s3:ListBucket and s3:ListBucketVersions on the store",

		Means: "there is no lineage record, and the agent cannot determine whether a cluster ever existed",
		Needs: operatorNow,
	},
	{
		Name: "awaited",
		When: func(s *assessment) bool { return s.Record == nil && s.trace().Awaited },
		Then: Stop,
		Why:  why("the CAs were imported from a cluster that exists, and its data is not here yet"),
		Hint: hintAwaited,

		Means: "the CAs were imported, and the cluster's data is not here yet",
		Needs: operatorNow,
	},
	{
		Name: "adopt",
		When: func(s *assessment) bool { return s.Record == nil && s.trace().Found },
		Then: Stop,
		Why:  why("there is no lineage, but there are backups, or older versions of the lineage: a cluster existed in this store"),
		Hint: hintAdopt + ". " + HintEmpty,

		Means: "there is no lineage record, but there are backups, or older versions of a record",
		Needs: operatorNow,
	},
	{
		Name: "create",
		When: func(s *assessment) bool { return s.Record == nil },
		Then: Create,
		Why:  why("no data, no lineage, no backup: this cluster is new"),

		Means: "no data, no lineage record, no backup, and the listing succeeded: the cluster is new",
	},
}

// otherLineage applies if the data does not belong to the record. Later rules may assume that data has a marker with the
// record's UID, and no newer generation.
var otherLineage = []Rule{
	{
		Name: "unmarked",
		When: func(s *assessment) bool { return !s.empty() && !s.marked() },
		Then: Stop,
		Why:  why("the data directory has etcd data, but no marker that identifies its cluster"),
		Hint: "`rekindle etcd adopt` if it is the cluster's data; otherwise move it away",

		Means: "there is data, but no marker that identifies its cluster",
		Needs: operatorNow,
	},
	{
		Name: "halt foreign",
		When: func(s *assessment) bool { return s.busy() && s.foreign() },
		Then: Halt,
		Why:  (*assessment).mismatch,

		Means:  "etcd is running on data from another lineage; the agent stops it",
		Remedy: "check that `store` is the right one",
		Needs:  operatorNow,
	},
	{
		Name: "foreign",
		When: func(s *assessment) bool { return !s.empty() && s.foreign() },
		Then: Stop,
		Why:  (*assessment).mismatch,
		Hint: "check that the store is the right one; the data is left as it is: move it away to let this node start empty",

		Means: "there is data from another lineage",
		Needs: operatorNow,
	},
	{
		Name: "run beside older record",
		When: func(s *assessment) bool { return s.busy() && s.newer() },
		Then: Start,
		Why:  (*assessment).mismatch,
		Hint: hintOutdated,

		Means: "etcd runs on a newer generation than the lineage record has: somebody restored an older record",
		Needs: operatorNow,
	},
	{
		Name: "older record",
		When: func(s *assessment) bool { return !s.empty() && s.newer() },
		Then: Stop,
		Why:  (*assessment).mismatch,
		Hint: hintOutdated,

		Means: "the data is of a newer generation than the lineage record has, and etcd is not running",
		Needs: operatorNow,
	},
}
