package etcd

import (
	"fmt"
	"strings"
)

// displacedData applies to sound data whose member is removed, has newer data, or is listed on another instance (rules 2
// to 4). Later rules may assume that sound data is that of the member on this instance.
var displacedData = []Rule{
	{
		Name: "set aside removed",
		When: func(s *assessment) bool { return s.sound() && s.removed() },
		Then: SetAside,
		Why: func(s *assessment) string {
			return fmt.Sprintf("%s is no longer a member, or is being removed", s.Found.Marker.Member)
		},

		Means: "the data belongs to a member that was removed, or is gone and being removed; it is set aside",
	},
	{
		Name: "set aside unseated",
		When: func(s *assessment) bool {
			return s.sound() && s.Record.State == Running && s.removedFromEtcd()
		},
		Then: SetAside,
		Why:  func(s *assessment) string { return "etcd has removed the member that this data belongs to" },

		Means: "etcd no longer has a member with the data's ID; the data is set aside, and the node rejoins",
	},
	{
		Name: "set aside overtaken",
		When: func(s *assessment) bool { return s.sound() && s.Record.State == Running && s.overtaken() },
		Then: SetAside,
		Why: func(s *assessment) string {
			return fmt.Sprintf("this data ends at index %d, and its member had confirmed %d: it is an older copy",
				s.Found.Position.Index, s.memberProgress().Confirmed)
		},

		Means: "the data lacks entries that the member confirmed to the leader, so it is an older copy of a disk. It is set " +
			"aside, and the node rejoins",
	},
	{
		Name: "set aside copy",
		When: func(s *assessment) bool {
			return s.sound() && s.Record.State == Running && !s.here() && s.copied() && !s.vacated(*s.me())
		},
		Then: SetAside,
		Why: func(s *assessment) string {
			return fmt.Sprintf("%s runs on %s, and this is a copy of its data", s.me().Name, s.me().Instance)
		},

		Means: "the member runs on another instance, and this is a copy of its disk. It is set aside, and the node joins as a " +
			"separate member",
	},
	{
		Name: "moved volume",
		When: func(s *assessment) bool { return s.sound() && !s.here() && s.vacated(*s.me()) },
		Then: Claim,
		Why: func(s *assessment) string {
			return fmt.Sprintf("the data of %s came here from %s", s.me().Name, s.me().Instance)
		},

		Means: "the data came from an instance that is stopped or gone; it starts here under its old name",
	},
	{
		Name: "lost beside",
		When: func(s *assessment) bool {
			return s.sound() && !s.here() && s.Record.State == Running && s.expectedHere()
		},
		Then: Report,
		Why: func(s *assessment) string {
			return fmt.Sprintf("the cluster has %s on this instance, but the data here belongs to %s",
				s.Record.on(s.Self).Name, s.me().Name)
		},

		Means: "the cluster has a member on this instance, but the data here belongs to a different member; the first member's " +
			"disk is gone",
	},
	{
		Name: "wait old instance",
		When: func(s *assessment) bool { return s.sound() && !s.here() },
		Then: Wait,
		Why: func(s *assessment) string {
			return fmt.Sprintf("the data of %s is here, but %s, which ran it, may still be running",
				s.me().Name, s.me().Instance)
		},
		Hint: hintCopy,

		Awaits: (*assessment).awaitsOldInstance,

		Means: "the data came from an instance that may still run it, and no quorum answers",
		Needs: operatorIfItLasts,
	},
}

// ownData starts the member (rule 1), or rescues the cluster if its quorum is lost (rule 8). Later rules may assume that
// there is no data.
var ownData = []Rule{
	{
		Name: "found again",
		When: func(s *assessment) bool { return s.sound() && s.me().Lost != "" },
		Then: Claim,
		Why:  why("the data that was reported lost is here"),

		Means: "data that was reported lost is here; the report is withdrawn",
	},
	{
		Name: "taken back",
		When: func(s *assessment) bool {
			return s.sound() && s.hasReported() && (s.Record.State != Running || s.canFormQuorum())
		},
		Then: Claim,
		Why:  why("this node reported its data or the quorum as lost, which is no longer true"),

		Means: "this node withdraws its report of lost data or its log position, because the data is here or the cluster can " +
			"form a quorum again",
	},
	{
		Name: "resume",
		When: func(s *assessment) bool { return s.sound() && s.Record.State != Running },
		Then: Start,
		Why:  func(s *assessment) string { return "own data of a cluster that is " + s.Record.State },

		Means: "the cluster is still being set up, and the member starts from its own data",
	},
	{
		Name: "start",
		When: func(s *assessment) bool { return s.sound() && s.canFormQuorum() },
		Then: Start,
		Why: func(s *assessment) string {
			return fmt.Sprintf("own data of generation %d", s.Found.Marker.Generation)
		},

		Means: "the member starts from its own data",
	},
	{
		Name: "wait voters",
		When: func(s *assessment) bool { return s.sound() && !s.mayRescue() },
		Then: Wait,
		Why:  why("a majority of the voters is gone: the remaining voters will rescue the cluster"),
		Hint: hintVoters,

		Awaits: (*assessment).awaitsMembers,

		Means: "a majority is gone; this is a learner, and the remaining voters rescue the cluster",
		Needs: operatorIfItLasts,
	},
	{
		Name: "wait volumes",
		When: func(s *assessment) bool {
			return s.sound() && !s.Record.RollingBack() && len(s.awaited()) > 0
		},
		Then: Wait,
		Why: func(s *assessment) string {
			return fmt.Sprintf("%s, and the volumes of %s may still be attached to other instances",
				s.rescueReason(), strings.Join(s.awaited(), ", "))
		},
		Hint: hintVolumes,

		Means: "a majority is gone, but this cluster's volumes outlive their instances, so the other members' volumes may still " +
			"be reattached",
		Needs: operatorIfItLasts,
	},
	{
		Name: "position",
		When: func(s *assessment) bool { return s.sound() && !s.positionRecorded() },
		Then: Position,
		Why: func(s *assessment) string {
			return s.rescueReason() + ": the remaining members report their log positions"
		},

		Means: "a majority is permanently lost, or the backups are ahead of the data here; this survivor records its log " +
			"position",
	},
	{
		Name: "rescue",
		When: func(s *assessment) bool { return s.sound() && s.best(s.Record.rescuers(s.gone)) },
		Then: Rescue,
		Why: func(s *assessment) string {
			return s.rescueReason() + ", and this member has the longest log of the survivors"
		},

		Means: "a majority is permanently lost, and this survivor has the most advanced log: it creates a new generation from " +
			"its own data, or from a backup that is ahead of it",
	},
	{
		Name: "wait survivors",
		When: func(s *assessment) bool { return s.sound() },
		Then: Wait,
		Why:  func(s *assessment) string { return "another survivor rescues the cluster: " + s.survivors() },
		Hint: hintVoters,

		Awaits: (*assessment).awaitsMembers,

		Means: "other survivors have not recorded their log positions, or are further ahead",
		Needs: operatorIfItLasts,
	},
}
