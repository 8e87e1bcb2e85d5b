package admin

import (
	"fmt"
	"slices"
	"time"

	"rekindle/agent/etcd"
)

const revisionBumpNotice = "Revisions rise by a billion, so that watches break and clients relist."

// Cost describes the outcome and the data that it loses. reach describes the newest backup, and is nil if there is none.
func Cost(o etcd.Outlook, now time.Time, reach *Reach) []string {
	switch o.Prospect {
	case etcd.GoesOn:
		return []string{
			"The remaining members are a majority: as soon as they run, the cluster serves again with everything that it acknowledged.",
			"The members marked as lost are removed from etcd, and masters without data join in their place.",
		}
	case etcd.Rescued:
		lines := []string{
			"The remaining members are not a majority. Each stops its etcd and reports its log position; the most advanced makes a new",
			"generation from its own data, and the others rejoin. Lost: acknowledged writes that no remaining member received.",
		}
		if reach != nil {
			lines = append(lines, fmt.Sprintf("If backup %s is newer than that data (revision %d, %s), it is restored instead.",
				reach.Backup, reach.Revision, Age(now, reach.Until)))
		}
		return append(lines, revisionBumpNotice)
	case etcd.Restored:
		if reach == nil {
			return nil
		}
		return []string{
			fmt.Sprintf("No member with data is left. The first master without data restores backup %s with %s,", reach.Backup, Count(reach.Deltas, "delta")),
			fmt.Sprintf("up to revision %d. Lost: everything after that; the last of it was stored at %s, %s.",
				reach.Revision, reach.Until.UTC().Format(time.RFC3339), Age(now, reach.Until)),
			revisionBumpNotice,
		}
	case etcd.Begun:
		return []string{"The cluster had never served, or is that of events and has no backup. A master without data creates it again: it begins empty."}
	}
	return []string{"The cluster could not recover from that state: the masters would wait, or stop."}
}

// Objection is a reason not to mark members as lost.
type Objection struct{ Why, Remedy string }

// Objections returns the reasons not to write a record with members marked as lost.
func Objections(next *etcd.Lineage, marked []string, known Evidence, outlook etcd.Outlook) []Objection {
	all := known.againstInstances(slices.DeleteFunc(next.Everyone(), func(m etcd.Member) bool { return !slices.Contains(marked, m.Name) }))
	left := slices.DeleteFunc(slices.Clone(next.Members), func(m etcd.Member) bool { return !m.IsForeign() || m.Lost != "" })
	if len(left) > 0 && outlook.Prospect != etcd.GoesOn {
		all = append(all, Objection{"the old masters' " + etcd.Names(left) + " would remain, and take no part in a recovery",
			"terminate all old masters and name each of their members, or go on with them as docs/guides/move-in.md says"})
	}
	if outlook.Prospect == etcd.Stuck {
		why, remedy := "no master could recover the cluster", "bring a member's volume back"
		for _, s := range outlook.Steps {
			if s.Action.Verdict == etcd.Stop {
				why, remedy = why+": "+s.Action.Why, s.Action.Hint
			}
		}
		all = append(all, Objection{why, remedy})
	}
	return all
}

// AgainstLosingForeign returns the reasons not to mark members of another tool as lost. EC2 cannot
// say whether they run, so a master has to ask them. live is nil if nobody has.
func AgainstLosingForeign(next *etcd.Lineage, marked []string, live *LiveStatus) []Objection {
	foreign := slices.DeleteFunc(next.Everyone(), func(m etcd.Member) bool {
		return !m.IsForeign() || !slices.Contains(marked, m.Name)
	})
	if len(foreign) > 0 && live == nil {
		return []Objection{{
			Why:    "the old masters' " + etcd.Names(foreign) + " may still run, and would continue as a second cluster",
			Remedy: "run this on a new master and without --store, so that it can ask them",
		}}
	}

	var all []Objection
	for _, m := range foreign {
		if _, answers := live.Health[m.Name]; answers {
			all = append(all, Objection{
				Why:    fmt.Sprintf("%s still answers at %s, and could continue as a second cluster", m.Name, m.Address),
				Remedy: "scale that old master's group to zero, or terminate it",
			})
		}
	}
	return all
}
