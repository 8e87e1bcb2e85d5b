package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/store"
)

// ByOperator is the value of Member.Lost when an operator marked the member as lost.
const ByOperator = "operator"

// MarkLost returns a copy of the record with the given members, by name or instance, marked as permanently lost. It also returns the
// names of the newly marked members, and fails if there are none.
func MarkLost(record *Lineage, lost []string, all bool) (*Lineage, []string, error) {
	next := record.clone()
	var marked []string
	unknown := slices.Clone(lost)
	for _, list := range [][]Member{next.Members, next.Former} {
		for i := range list {
			m := &list[i]
			said := slices.Contains(lost, m.Name) || slices.Contains(lost, m.Instance)
			unknown = slices.DeleteFunc(unknown, func(s string) bool { return s == m.Name || s == m.Instance })
			if !said && !all || m.Lost != "" {
				continue
			}
			m.Lost, m.Position = ByOperator, nil
			if !slices.Contains(marked, m.Name) {
				marked = append(marked, m.Name)
			}
		}
	}
	switch {
	case len(unknown) > 0:
		return nil, nil, fmt.Errorf("the lineage has no member %s: it has %s", strings.Join(unknown, ", "), names(record.Everyone()))
	case len(marked) == 0:
		return nil, nil, errors.New("nothing to write: those members are marked as lost already")
	}
	return next, marked, nil
}

func names(members []Member) string {
	var all []string
	for _, m := range members {
		all = append(all, m.Name)
	}
	if len(all) == 0 {
		return "none"
	}
	return strings.Join(all, ", ")
}

// Swap writes an operator's record if the stored version is still was, and returns store.ErrConflict otherwise. It keeps the holder, so
// that no master waits for an instance that does not exist.
func (o *Operator) Swap(ctx context.Context, record *Lineage, was store.Version) error {
	return o.reconciler(record.Holder.Instance).swap(ctx, o.Cluster, record, was)
}

// Prospect is the predicted outcome for the cluster.
type Prospect string

// The prospects.
const (
	GoesOn   Prospect = "goes on"  // the remaining members are a majority
	Rescued  Prospect = "rescued"  // the most advanced remaining member builds a new generation from its data
	Restored Prospect = "restored" // a master makes a new generation from a backup
	Begun    Prospect = "begun"    // the cluster had never served: it is created again
	Stuck    Prospect = "stuck"    // no master can make progress
)

// Step is what one master will decide.
type Step struct {
	Who    string
	Action Action
}

// Outlook is the predicted effect of a record.
type Outlook struct {
	Prospect Prospect
	Steps    []Step
}

// Predict runs the decision table on a record, for each remaining member with its data and for a master without data. gone holds the
// instances that EC2 reports as gone. answers means that a quorum just responded; it only counts if a majority remains.
func Predict(record *Lineage, gone map[string]bool, answers bool, backups []backup.Entry) Outlook {
	left := !record.lostQuorum(func(m Member) bool { return m.Lost != "" || gone[m.Instance] })
	base := Facts{
		Record: record, Quorum: &Quorum{Reachable: answers && left, Why: "as is assumed here"}, Backups: &Backups{Entries: backups},
		Instances: &Instances{Gone: gone, Stopped: map[string]bool{}},
	}
	var o Outlook
	for _, m := range record.Everyone() {
		if m.Lost != "" || gone[m.Instance] {
			continue
		}
		generation := record.Generation
		if record.named(m.Name) == nil {
			generation = record.FormerGeneration
		}
		facts := base
		facts.Self = m.Instance
		facts.Found = datadir.Found{State: datadir.Sound, Marker: &datadir.Marker{
			UID: record.UID, Generation: generation, Member: m.Name, Token: tokenOf(record.UID, generation), Instance: m.Instance,
		}}
		if m.Position != nil {
			facts.Found.Position = *m.Position
		}
		o.Steps = append(o.Steps, Step{Who: m.On() + ", with its data", Action: Decide(facts)})
	}
	facts := base
	facts.Self, facts.Found = "a new master", datadir.Found{State: datadir.Empty}
	o.Steps = append(o.Steps, Step{Who: "a master without data", Action: Decide(facts)})
	o.Prospect = prospect(o.Steps)
	return o
}

// prospect summarises the masters' decisions. The last step belongs to the master without data.
func prospect(steps []Step) Prospect {
	empty := steps[len(steps)-1].Action.Verdict
	came := Stuck
	switch empty {
	case Restore:
		came = Restored
	case TakeOver:
		came = Begun
	}
	for _, s := range steps[:len(steps)-1] {
		switch s.Action.Verdict {
		case Position, Rescue:
			return Rescued
		case Start, Claim:
			came = GoesOn
		case Wait:
			if came == Stuck && slices.Contains([]string{"wait survivors", "wait rescue"}, s.Action.Row) {
				came = Rescued
			}
		}
	}
	return came
}

const risen = "Revisions rise by a billion, so that watches break and clients relist."

// Cost describes the outcome and the data that it loses. reach describes the newest backup, and is nil if there is none.
func (o Outlook) Cost(now time.Time, reach *Reach) []string {
	switch o.Prospect {
	case GoesOn:
		return []string{
			"The remaining members are a majority: as soon as they run, the cluster serves again with everything that it acknowledged.",
			"The members marked as lost are removed from etcd, and masters without data join in their place.",
		}
	case Rescued:
		lines := []string{
			"The remaining members are not a majority. Each stops its etcd and reports its log position; the most advanced makes a new",
			"generation from its own data, and the others rejoin. Lost: acknowledged writes that no remaining member received.",
		}
		if reach != nil {
			lines = append(lines, fmt.Sprintf("If backup %s reaches farther than that data (revision %d, %s), it is restored instead.",
				reach.Backup, reach.Revision, Age(now, reach.Until)))
		}
		return append(lines, risen)
	case Restored:
		if reach == nil {
			return nil
		}
		return []string{
			fmt.Sprintf("No member with data is left. The first master without data restores backup %s with %s,", reach.Backup, Count(reach.Deltas, "delta")),
			fmt.Sprintf("up to revision %d. Lost: everything after that; the last of it was stored at %s, %s.",
				reach.Revision, reach.Until.UTC().Format(time.RFC3339), Age(now, reach.Until)),
			risen,
		}
	case Begun:
		return []string{"The cluster had never served. A master without data creates it again: it begins empty."}
	}
	return []string{"The cluster could not recover from that state: the masters would wait, or stop."}
}

// Objection is a reason not to mark members as lost.
type Objection struct{ Why, Remedy string }

// Objections returns the reasons not to write a record with members marked as lost. states holds the EC2 states by instance, and answers
// means that a quorum responded.
func Objections(next *Lineage, marked []string, states map[string]string, answers bool, outlook Outlook) []Objection {
	var all []Objection
	if answers {
		all = append(all, Objection{"a quorum of etcd answers: the cluster is running, and replaces a member by itself once its instance is terminated",
			"terminate the instance: the next master takes its place"})
	}
	var alive, ids []string
	for _, m := range next.Everyone() {
		state := states[m.Instance]
		if slices.Contains(marked, m.Name) && slices.Contains([]string{"pending", "running", "stopping", "shutting-down"}, state) {
			alive, ids = append(alive, m.Instance+" is "+state), append(ids, m.Instance)
		}
	}
	if len(alive) > 0 {
		all = append(all, Objection{
			fmt.Sprintf("EC2 says that %s: an etcd that still runs there unnoticed could continue as a second cluster", strings.Join(alive, ", ")),
			"terminate, or at least stop: aws ec2 terminate-instances --instance-ids " + strings.Join(ids, " "),
		})
	}
	if outlook.Prospect == Stuck {
		why, remedy := "no master could recover the cluster", "bring a member's volume back"
		for _, s := range outlook.Steps {
			if s.Action.Verdict == Stop {
				why, remedy = why+": "+s.Action.Why, s.Action.Hint
			}
		}
		all = append(all, Objection{why, remedy})
	}
	return all
}
