package etcd

import "fmt"

// etcdRuns decides whether a running member must stop (rule 11). Later rules may assume that etcd does not run.
var etcdRuns = []Rule{
	{
		Name: "halt superseded",
		When: func(s *assessment) bool { return s.busy() && s.superseded() },
		Then: Halt,
		Why: func(s *assessment) string {
			return "etcd runs on data that the lineage no longer lists on this instance: " + s.mismatch()
		},

		Means: "etcd is running on obsolete data: the lineage record has a newer generation, or the member was removed or marked" +
			" as lost; the node stops it and rejoins",
	},
	{
		Name: "halt leaderless",
		When: func(s *assessment) bool {
			return s.busy() && s.Leaderless && s.Record.State == Running && s.awaitsRescueHere()
		},
		Then: Halt,
		Why:  why("no leader, and a majority of the voters is gone for good"),

		Means: "etcd has no leader that answers, and a majority is permanently lost; the agent stops etcd for the rescue",
	},
	{
		Name: "halt for rollback",
		When: func(s *assessment) bool { return s.busy() && s.Record.RollingBack() },
		Then: Halt,
		Why:  (*assessment).rescueReason,

		Means:  "an operator is rolling the cluster back to a backup; every member stops first",
		Remedy: "`rekindle etcd rollback --cancel` works until a member begins the restore",
	},
	{
		Name: "running",
		When: func(s *assessment) bool { return s.busy() },
		Then: Start,
		Why:  why("etcd runs"),

		Means: "etcd is running normally",
	},
}

// interruptedRescue continues a rescue that began with this data, wherever it was interrupted (rule 9). Later rules may
// assume that the data is sound or empty.
var interruptedRescue = []Rule{
	{
		Name: "set aside shrunk",
		When: func(s *assessment) bool { return s.shrunk() },
		Then: SetAside,
		Why: func(s *assessment) string {
			return fmt.Sprintf("this data ends at index %d, but went further before the rescue began: it is an older copy",
				s.Found.Position.Index)
		},

		Means: "the data is behind where it was when the rescue began, so it is an older copy of a disk; it is set aside",
	},
	{
		Name: "resume rescue",
		When: func(s *assessment) bool {
			return s.Record.State == Rescuing && s.holds() && s.rescueUnfinished()
		},
		Then: Rescue,
		Why:  why("this instance began to rescue the cluster"),

		Means: "this node resumes a rescue that it began",
	},
	{
		Name: "moved rescuer",
		When: func(s *assessment) bool { return s.rescuer() },
		Then: Claim,
		Why: func(s *assessment) string {
			return fmt.Sprintf("the data with which %s began to rescue the cluster is here and is sound",
				s.me().Instance)
		},

		Means: "the data used for the rescue has moved here from an instance that is gone, or has reappeared; this node " +
			"continues the rescue",
	},
	{
		Name: "set aside torn",
		When: func(s *assessment) bool { return s.torn() },
		Then: SetAside,
		Why:  func(s *assessment) string { return "own data is torn: " + s.Found.Why },

		Means:  "the data is damaged, or etcd exited before it had written anything; it is set aside",
		Remedy: "check the disk, and remove the `aside-` directory later",
	},
}

// olderGeneration applies to sound data of an earlier generation. It is kept only while a rescue may need it (rules 3 and 9).
var olderGeneration = []Rule{
	{
		Name: "rescue after rescuer",
		When: func(s *assessment) bool {
			return s.mayTakeOverRescue() && s.holderGone() && s.best(s.Record.Former)
		},
		Then: Rescue,
		Why:  why("the rescuing master is gone, and this member has the most advanced log of the other survivors"),

		Means: "the node that was rescuing the cluster is gone; this survivor takes over",
	},
	{
		Name: "wait rescue",
		When: func(s *assessment) bool { return s.survivor() != nil && s.otherRescues() },
		Then: Wait,
		Why: func(s *assessment) string {
			return s.Record.Holder.Instance + " or a member with a more advanced log is rescuing the cluster"
		},
		Hint: hintVoters,

		Awaits: (*assessment).awaitsRescuers,

		Means: "another survivor is rescuing the cluster",
		Needs: operatorIfItLasts,
	},
	{
		Name: "set aside older",
		When: func(s *assessment) bool { return s.sound() && s.older() },
		Then: SetAside,
		Why:  (*assessment).mismatch,

		Means: "the data belongs to an older generation; it is set aside",
	},
}
