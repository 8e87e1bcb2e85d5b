package etcd

import (
	"fmt"
	"strings"

	"rekindle/agent/etcd/datadir"
)

// Verdict is the next step to take.
type Verdict string

// The verdicts.
const (
	Look     Verdict = "look"      // a fact is missing: Action.Need
	Start    Verdict = "start"     // start the member from its own data, state existing, or leave it running
	Create   Verdict = "create"    // swap in the first record
	Begin    Verdict = "begin"     // start the first member, state new
	Join     Verdict = "join"      // join the running cluster
	Claim    Verdict = "claim"     // swap: this data is on this instance, and not lost
	Report   Verdict = "report"    // swap: this instance's data is lost
	Position Verdict = "position"  // swap: record this data's log position
	TakeOver Verdict = "take over" // swap: start the next generation in place of a holder that is gone
	Restore  Verdict = "restore"   // swap in the next generation if needed, then build it from a backup
	Rescue   Verdict = "rescue"    // swap in the next generation if needed, then build it from this data
	SetAside Verdict = "set aside" // move the data aside, because it must not be started
	Halt     Verdict = "halt"      // stop etcd at once
	Wait     Verdict = "wait"      // check again until the deadline
	Stop     Verdict = "stop"      // the operator has to intervene
)

// Action is a verdict with the rule that produced it, the reason, and a hint for the operator.
type Action struct {
	Verdict Verdict
	Row     string
	Why     string
	Hint    string
	Need    Need
}

// Rule is one row of the decision table. The first matching rule wins.
type Rule struct {
	Name string
	Then Verdict
	When func(s *assessment) bool
	Why  func(s *assessment) string
	Hint string
}

// Decide returns the next action. It is pure and total: every combination of facts matches a rule.
func Decide(f Facts) Action {
	s := &assessment{Facts: f}
	for _, row := range decisionTable {
		holds := row.When(s)
		if s.missing != "" {
			return Action{Verdict: Look, Row: row.Name, Need: s.missing}
		}
		if holds {
			return Action{Verdict: row.Then, Row: row.Name, Why: row.Why(s), Hint: row.Hint}
		}
	}
	return Action{Verdict: Stop, Row: "none", Why: "no rule fits what was observed", Hint: "report this with the agent's log"}
}

// RuleNames returns the names of the decision table's rules, in order.
func RuleNames() []string {
	names := make([]string, len(decisionTable))
	for i, row := range decisionTable {
		names[i] = row.Name
	}
	return names
}

const (
	hintRead  = "allow s3:GetObject and s3:ListBucket on the store; without ListBucket S3 answers 403 for what does not exist"
	hintAdopt = "restore etcd/*/lineage.json from the bucket's older versions, or write a new one with `rekindle etcd adopt`"
	hintCopy  = "if that instance works, let this node reach etcd there: this data is then set aside as a copy; if it does not, stop it: " +
		"this node then continues with the data, or with a newer backup"
	hintVoters  = "start the instances that are stopped; if one is lost for good, terminate it, or run `rekindle etcd recover`"
	hintVolumes = "attach them to new masters; otherwise this node continues without them five minutes after it finds their instances gone"
	hintBackup  = "bring a member's volume back, or put a backup under etcd/*/backups; then run `rekindle etcd recover`"
)

var decisionTable = []Rule{
	// The record could not be read.
	{"start unknown", Start, func(s *assessment) bool {
		return s.RecordUnknown != nil && (s.is(datadir.Sound) || s.is(datadir.Busy)) && s.marked() && s.Found.Marker.Instance == s.Self && !s.Reported
	}, func(s *assessment) string {
		return fmt.Sprintf("own data of generation %d; the lineage cannot be read (%v)", s.Found.Marker.Generation, s.RecordUnknown)
	}, ""},
	{"unknown", Wait, func(s *assessment) bool { return s.RecordUnknown != nil },
		func(s *assessment) string { return fmt.Sprintf("the lineage cannot be read: %v", s.RecordUnknown) }, hintRead},

	// There is no record.
	{"run without record", Start, func(s *assessment) bool { return s.Record == nil && s.is(datadir.Busy) && s.marked() },
		why("the lineage is gone from the store; etcd keeps running"), hintAdopt},
	{"adopt data", Stop, func(s *assessment) bool { return s.Record == nil && (!s.is(datadir.Empty) || s.marked()) },
		why("this node was a member of a cluster, and the store has no lineage"), hintAdopt},
	{"unknown trace", Wait, func(s *assessment) bool { return s.Record == nil && s.trace().Unknown != nil }, func(s *assessment) string {
		return fmt.Sprintf("cannot determine whether a cluster existed in this store: %v", s.Trace.Unknown)
	}, "allow s3:ListBucket and s3:ListBucketVersions on the store"},
	{"adopt", Stop, func(s *assessment) bool { return s.Record == nil && s.trace().Found },
		why("there is no lineage, but there are backups, or older versions of the lineage: a cluster existed in this store"), hintAdopt},
	{"create", Create, func(s *assessment) bool { return s.Record == nil }, why("no data, no lineage, no backup: this cluster is new"), ""},

	// The record exists, but the data does not belong to it.
	{"unmarked", Stop, func(s *assessment) bool { return !s.is(datadir.Empty) && !s.marked() },
		why("the data directory has etcd data, but no marker that identifies its cluster"),
		"`rekindle etcd adopt` if it is the cluster's data; otherwise move it away"},
	{"halt foreign", Halt, func(s *assessment) bool { return s.is(datadir.Busy) && s.Found.Marker.UID != s.Record.UID },
		func(s *assessment) string { return s.mismatch() }, ""},
	{"foreign", Stop, func(s *assessment) bool { return !s.is(datadir.Empty) && s.Found.Marker.UID != s.Record.UID },
		func(s *assessment) string { return s.mismatch() },
		"check that the store is the right one; the data is left as it is: move it away to let this node start empty"},
	{"run beside older record", Start, func(s *assessment) bool { return s.is(datadir.Busy) && s.Found.Marker.Generation > s.Record.Generation },
		func(s *assessment) string { return s.mismatch() }, hintAdopt},
	{"older record", Stop, func(s *assessment) bool {
		return !s.is(datadir.Empty) && s.Found.Marker.Generation > s.Record.Generation
	}, func(s *assessment) string { return s.mismatch() }, "restore the newest version of etcd/*/lineage.json in the store"},

	// etcd runs here.
	{"halt superseded", Halt, func(s *assessment) bool { return s.is(datadir.Busy) && (s.older() || !s.here() || s.me().Lost != "") },
		func(s *assessment) string {
			return "etcd runs on data that the lineage no longer lists on this instance: " + s.mismatch()
		}, ""},
	{"halt leaderless", Halt, func(s *assessment) bool {
		return s.is(datadir.Busy) && s.Leaderless && s.Record.State == Running && s.hasOtherVoters() && !s.reachable() && s.quorumLost() && s.mayRescue() && len(s.awaited()) == 0
	}, why("no leader, and a majority of the voters is gone for good"), ""},
	{"halt for rollback", Halt, func(s *assessment) bool { return s.is(datadir.Busy) && s.Record.rollingBack() },
		func(s *assessment) string { return s.rescueReason() }, ""},
	{"running", Start, func(s *assessment) bool { return s.is(datadir.Busy) }, why("etcd runs"), ""},

	{"set aside shrunk", SetAside, func(s *assessment) bool { return s.shrunk() }, func(s *assessment) string {
		return fmt.Sprintf("this data ends at index %d, but went further before the rescue began: it is an older copy", s.Found.Position.Index)
	}, ""},
	// This instance started a rescue, which may have been interrupted at any point.
	{"resume rescue", Rescue, func(s *assessment) bool {
		return s.Record.State == Rescuing && s.holds() && !s.current() && !s.is(datadir.Torn) && !(s.is(datadir.Sound) && s.Reported)
	},
		why("this instance began to rescue the cluster"), ""},
	{"moved rescuer", Claim, func(s *assessment) bool { return s.rescuer() }, func(s *assessment) string {
		return fmt.Sprintf("the data with which %s began to rescue the cluster is here and is sound", s.me().Instance)
	}, ""},
	{"set aside torn", SetAside, func(s *assessment) bool { return s.is(datadir.Torn) },
		func(s *assessment) string { return "own data is torn: " + s.Found.Why }, ""},

	// Sound data of an older generation.
	{"rescue after rescuer", Rescue, func(s *assessment) bool { return s.mayTakeOverRescue() && s.holderGone() && s.best(s.Record.Former) },
		why("the rescuing master is gone, and this member has the most advanced log of the other survivors"), ""},
	{"wait rescue", Wait, func(s *assessment) bool {
		return s.survivor() != nil && (!s.mayTakeOverRescue() || !s.holderGone() || s.anyLeft(s.Record.Former))
	},
		func(s *assessment) string {
			return s.Record.Holder.Instance + " or a member with a more advanced log is rescuing the cluster"
		}, hintVoters},
	{"set aside older", SetAside, func(s *assessment) bool { return s.is(datadir.Sound) && s.older() },
		func(s *assessment) string { return s.mismatch() }, ""},

	// Sound data of this generation.
	{"set aside removed", SetAside, func(s *assessment) bool { return s.is(datadir.Sound) && s.removed() }, func(s *assessment) string {
		return fmt.Sprintf("%s is no longer a member, or is being removed", s.Found.Marker.Member)
	}, ""},
	{"set aside unseated", SetAside, func(s *assessment) bool {
		return s.is(datadir.Sound) && s.Record.State == Running && s.removedFromEtcd()
	},
		func(s *assessment) string { return "etcd has removed the member that this data belongs to" }, ""},
	{"set aside overtaken", SetAside, func(s *assessment) bool { return s.is(datadir.Sound) && s.Record.State == Running && s.overtaken() },
		func(s *assessment) string {
			return fmt.Sprintf("this data ends at index %d, and its member had confirmed %d: it is an older copy", s.Found.Position.Index, s.memberProgress().Confirmed)
		}, ""},
	{"set aside copy", SetAside, func(s *assessment) bool {
		return s.is(datadir.Sound) && s.Record.State == Running && !s.here() && s.copied() && !s.vacated(*s.me())
	}, func(s *assessment) string {
		return fmt.Sprintf("%s runs on %s, and this is a copy of its data", s.me().Name, s.me().Instance)
	}, ""},
	{"moved volume", Claim, func(s *assessment) bool { return s.is(datadir.Sound) && !s.here() && s.vacated(*s.me()) }, func(s *assessment) string {
		return fmt.Sprintf("the data of %s came here from %s", s.me().Name, s.me().Instance)
	}, ""},
	{"lost beside", Report, func(s *assessment) bool {
		m := s.Record.on(s.Self)
		return s.is(datadir.Sound) && !s.here() && s.Record.State == Running && m != nil && m.Lost == "" && !s.adding()
	}, func(s *assessment) string {
		return fmt.Sprintf("the cluster has %s on this instance, but the data here belongs to %s", s.Record.on(s.Self).Name, s.me().Name)
	}, ""},
	{"wait old instance", Wait, func(s *assessment) bool { return s.is(datadir.Sound) && !s.here() }, func(s *assessment) string {
		return fmt.Sprintf("the data of %s is here, but %s, which ran it, may still be running", s.me().Name, s.me().Instance)
	}, hintCopy},
	{"found again", Claim, func(s *assessment) bool { return s.is(datadir.Sound) && s.me().Lost != "" },
		why("the data that was reported lost is here"), ""},
	{"taken back", Claim, func(s *assessment) bool {
		return s.is(datadir.Sound) && (s.me().Position != nil || s.Reported) && (s.Record.State != Running || s.canFormQuorum())
	}, why("this node reported its data or the quorum as lost, which is no longer true"), ""},
	{"resume", Start, func(s *assessment) bool { return s.is(datadir.Sound) && s.Record.State != Running }, func(s *assessment) string {
		return "own data of a cluster that is " + s.Record.State
	}, ""},
	{"start", Start, func(s *assessment) bool { return s.is(datadir.Sound) && s.canFormQuorum() },
		func(s *assessment) string { return fmt.Sprintf("own data of generation %d", s.Found.Marker.Generation) }, ""},
	{"wait voters", Wait, func(s *assessment) bool { return s.is(datadir.Sound) && !s.mayRescue() },
		why("a majority of the voters is gone: the remaining voters will rescue the cluster"), hintVoters},
	{"wait volumes", Wait, func(s *assessment) bool {
		return s.is(datadir.Sound) && !s.Record.rollingBack() && len(s.awaited()) > 0
	}, func(s *assessment) string {
		return fmt.Sprintf("%s, and the volumes of %s may still be attached to other instances", s.rescueReason(), strings.Join(s.awaited(), ", "))
	}, hintVolumes},
	{"position", Position, func(s *assessment) bool { return s.is(datadir.Sound) && !s.positionRecorded() },
		func(s *assessment) string {
			return s.rescueReason() + ": the remaining members report their log positions"
		}, ""},
	{"rescue", Rescue, func(s *assessment) bool { return s.is(datadir.Sound) && s.best(s.Record.rescuers(s.gone)) },
		func(s *assessment) string {
			return s.rescueReason() + ", and this member has the longest log of the survivors"
		}, ""},
	{"wait survivors", Wait, func(s *assessment) bool { return s.is(datadir.Sound) },
		func(s *assessment) string { return "another survivor rescues the cluster: " + s.survivors() }, hintVoters},

	// No data here.
	{"begin", Begin, func(s *assessment) bool { return s.Record.State == Creating && s.holds() && s.fresh() },
		why("this instance began to create the cluster"), ""},
	{"resume restore", Restore, func(s *assessment) bool { return s.Record.State == Restoring && s.holds() && s.fresh() },
		func(s *assessment) string { return "this instance began to restore " + s.Record.Backup }, ""},
	{"wait holder", Wait, func(s *assessment) bool { return s.Record.State != Running && !s.holds() && !s.holderGone() }, func(s *assessment) string {
		return fmt.Sprintf("%s is %s the cluster", s.Record.Holder.Instance, s.Record.State)
	}, "if that instance is lost for good, terminate it"},
	{"lost former", Report, func(s *assessment) bool { return s.Record.State == Rescuing && !s.holds() && s.formerHere() != nil },
		why("the rescuing master is gone, and so is this node's data"), ""},
	{"wait former", Wait, func(s *assessment) bool {
		return s.Record.State == Rescuing && !s.holds() && s.anyLeft(s.Record.Former)
	},
		why("the rescuing master is gone; another survivor takes its place"), hintVoters},
	{"create again", TakeOver, func(s *assessment) bool { return s.Record.State == Creating },
		func(s *assessment) string {
			return s.Record.Holder.Instance + " began to create the cluster, but the instance or its disk is gone"
		}, ""},
	{"resume join", Join, func(s *assessment) bool { return s.Record.State == Running && s.adding() && s.reachable() },
		why("this instance began to join"), ""},
	{"lost disk", Report, func(s *assessment) bool {
		m := s.Record.on(s.Self)
		return s.Record.State == Running && m != nil && m.Lost == "" && !s.adding()
	}, why("the cluster has a member on this instance, and its data is not here"), ""},
	{"join", Join, func(s *assessment) bool {
		return s.Record.State == Running && !s.Record.rollingBack() && len(s.Record.Members) > 0 && s.reachable()
	}, why("the cluster has a quorum"), ""},
	{"wait quorum", Wait, func(s *assessment) bool { return s.Record.State == Running && s.anyLeft(s.Record.Members) },
		func(s *assessment) string {
			return fmt.Sprintf("no quorum answers (%s), and not everyone is gone: %s", s.noQuorumReason(), s.survivors())
		}, hintVoters},
	{"unknown backups", Wait, func(s *assessment) bool { return s.backups().Unknown != nil }, func(s *assessment) string {
		return fmt.Sprintf("the backups cannot be listed: %v", s.Backups.Unknown)
	}, hintRead},
	{"no backup", Stop, func(s *assessment) bool { return len(s.backups().Entries) == 0 },
		why("every member is gone, and there is no backup"), hintBackup},
	{"take over", Restore, func(s *assessment) bool { return s.Record.State != Running }, func(s *assessment) string {
		return fmt.Sprintf("%s was %s the cluster, but the instance or its disk is gone", s.Record.Holder.Instance, s.Record.State)
	}, ""},
	{"restore", Restore, func(*assessment) bool { return true }, func(s *assessment) string {
		return fmt.Sprintf("every member is gone; the newest backup is %s", s.Backups.Entries[0].ID)
	}, ""},
}

func why(text string) func(*assessment) string { return func(*assessment) string { return text } }
