package etcd

import "fmt"

// unfinishedStart applies without data, while a node creates, restores or rescues the cluster (rule 9).
var unfinishedStart = []Rule{
	{
		Name: "begin",
		When: func(s *assessment) bool { return s.Record.State == Creating && s.holds() && s.fresh() },
		Then: Begin,
		Why:  why("this instance began to create the cluster"),

		Means: "this node creates the cluster",
	},
	{
		Name: "resume restore",
		When: func(s *assessment) bool { return s.Record.State == Restoring && s.holds() && s.fresh() },
		Then: Restore,
		Why:  func(s *assessment) string { return "this instance began to restore " + s.Record.Backup },

		Means: "this node resumes a restore that it began",
	},
	{
		Name: "wait holder",
		When: func(s *assessment) bool {
			return s.Record.State != Running && !s.holds() && !s.holderGone()
		},
		Then: Wait,
		Why: func(s *assessment) string {
			return fmt.Sprintf("%s is %s the cluster", s.Record.Holder.Instance, s.Record.State)
		},
		Hint: "if that instance is lost for good, terminate it",

		Awaits: (*assessment).awaitsHolder,

		Means: "another master is creating, restoring or rescuing the cluster",
		Needs: operatorIfItLasts,
	},
	{
		Name: "lost former",
		When: func(s *assessment) bool {
			return s.Record.State == Rescuing && !s.holds() && s.formerHere() != nil
		},
		Then: Report,
		Why:  why("the rescuing master is gone, and so is this node's data"),

		Means: "the node that was rescuing the cluster is gone, and so is the data that this node needs to take over; the data " +
			"is reported as lost",
		Remedy: "look for the disk",
	},
	{
		Name: "wait former",
		When: func(s *assessment) bool {
			return s.Record.State == Rescuing && !s.holds() && s.anyLeft(s.Record.Former)
		},
		Then: Wait,
		Why:  why("the rescuing master is gone; another survivor takes its place"),
		Hint: hintVoters,

		Awaits: (*assessment).awaitsRescuers,

		Means: "the node that was rescuing the cluster is gone, and another survivor takes its place",
		Needs: operatorIfItLasts,
	},
	{
		Name: "create again",
		When: func(s *assessment) bool { return s.Record.State == Creating && s.backups().Unknown == nil },
		Then: TakeOver,
		Why: func(s *assessment) string {
			return s.Record.Holder.Instance + " began to create the cluster, but the instance or its disk is gone"
		},

		Means: "the node that was creating the cluster is gone, and the cluster never served; this node creates it",
	},
}

// membersLeft applies without data, while the cluster may still have members (rules 4 and 5).
var membersLeft = []Rule{
	{
		Name: "resume join",
		When: func(s *assessment) bool { return s.Record.State == Running && s.adding() && s.reachable() },
		Then: Join,
		Why:  why("this instance began to join"),

		Means: "this node resumes a join that it began",
	},
	{
		Name: "lost disk",
		When: func(s *assessment) bool { return s.Record.State == Running && s.expectedHere() },
		Then: Report,
		Why:  why("the cluster has a member on this instance, and its data is not here"),

		Means:  "the lineage record has a member on this instance, but its data is not here: it is reported as lost",
		Remedy: "look for the disk",
	},
	{
		Name: "join",
		When: func(s *assessment) bool {
			return s.Record.State == Running && !s.Record.RollingBack() &&
				len(s.Record.Members) > 0 && s.reachable()
		},
		Then: Join,
		Why:  why("the cluster has a quorum"),

		Means: "the cluster has a quorum, and this node becomes a member",
	},
	{
		Name: "wait quorum",
		When: func(s *assessment) bool { return s.Record.State == Running && s.anyLeft(s.Record.Members) },
		Then: Wait,
		Why: func(s *assessment) string {
			return fmt.Sprintf("no quorum answers (%s), and not everyone is gone: %s",
				s.noQuorumReason(), s.survivors())
		},
		Hint: hintVoters,

		Awaits: (*assessment).awaitsMembers,

		Means: "no quorum answers, but not all members are gone",
		Needs: operatorIfItLasts,
	},
}

// allGone applies when every member is gone, so only a backup has the data (rule 7).
var allGone = []Rule{
	{
		Name: "unknown backups",
		When: func(s *assessment) bool { return s.backups().Unknown != nil },
		Then: Wait,
		Why: func(s *assessment) string {
			return fmt.Sprintf("the backups cannot be listed: %v", s.Backups.Unknown)
		},
		Hint: hintRead,

		Means: "every member is gone, and the backups cannot be listed",
		Needs: operatorNow,
	},
	{
		Name: "no backup",
		When: func(s *assessment) bool { return len(s.backups().Entries) == 0 },
		Then: Stop,
		Why:  why("every member is gone, and there is no backup"),
		Hint: hintBackup,

		Means: "every member is gone, and there is no backup",
		Needs: operatorNow,
	},
	{
		Name: "take over",
		When: func(s *assessment) bool { return s.Record.State != Running },
		Then: Restore,
		Why: func(s *assessment) string {
			return fmt.Sprintf("%s was %s the cluster, but the instance or its disk is gone",
				s.Record.Holder.Instance, s.Record.State)
		},

		Means: "the node that was restoring or rescuing the cluster is gone; this node restores a backup",
	},
	{
		Name: "restore",
		When: func(*assessment) bool { return true },
		Then: Restore,
		Why: func(s *assessment) string {
			return fmt.Sprintf("every member is gone; the newest backup is %s", s.Backups.Entries[0].ID)
		},

		Means: "every member is gone; this node restores the newest backup",
	},
}
