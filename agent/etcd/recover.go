package etcd

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/datadir"
)

// ByOperator is the value of Member.Lost when an operator marked the member as lost.
const ByOperator = "operator"

// MarkLost returns a copy of the record with the given members, by name or instance, marked as permanently lost. It also returns the
// Names of the newly marked members, and fails if there are none.
func MarkLost(record *Lineage, lost []string, all bool) (*Lineage, []string, error) {
	next := record.clone()
	var marked []string
	unknown := slices.Clone(lost)
	for _, list := range [][]Member{next.Members, next.Former} {
		for i := range list {
			m := &list[i]
			listed := slices.Contains(lost, m.Name) || slices.Contains(lost, m.Instance)
			unknown = slices.DeleteFunc(unknown, func(s string) bool { return s == m.Name || s == m.Instance })
			if !listed && !all || m.Lost != "" {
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
		return nil, nil, fmt.Errorf("the lineage has no member %s: it has %s", strings.Join(unknown, ", "), Names(record.Everyone()))
	case len(marked) == 0:
		return nil, nil, errors.New("nothing to write: those members are already marked as lost")
	}
	return next, marked, nil
}

// CountsOn reports whether the record, which may be nil, has a member on an instance that is not marked as lost.
func (l *Lineage) CountsOn(instance string) bool {
	return l != nil && find(l.Everyone(), func(m Member) bool { return m.Instance == instance && m.Lost == "" }) != nil
}

// Prospect is the predicted outcome for the cluster.
type Prospect string

// The prospects.
const (
	GoesOn   Prospect = "goes on"  // the remaining members are a majority
	Rescued  Prospect = "rescued"  // the most advanced remaining member builds a new generation from its data
	Restored Prospect = "restored" // a master makes a new generation from a backup
	Begun    Prospect = "begun"    // the cluster had never served, or has only events: it is created again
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
func Predict(cluster string, record *Lineage, gone map[string]bool, answers bool, backups []backup.Entry) Outlook {
	left := !record.lostQuorum(func(m Member) bool { return m.Lost != "" || gone[m.Instance] })
	base := Facts{
		Record: record, Quorum: &Quorum{Reachable: answers && left, Why: "as is assumed here"}, Backups: &Backups{Entries: backups},
		Instances: &Instances{Gone: gone, Stopped: map[string]bool{}}, Expendable: cluster == Events,
	}
	var o Outlook
	for _, m := range record.Everyone() {
		if m.Lost != "" || gone[m.Instance] {
			continue
		}
		generation := record.Generation
		if record.Named(m.Name) == nil {
			generation = record.FormerGeneration
		}
		facts := base
		facts.Self = m.Instance
		facts.Found = datadir.Found{State: datadir.Sound, Marker: &datadir.Marker{
			UID: record.UID, Generation: generation, Member: m.Name, Token: ClusterToken(record.UID, generation), Instance: m.Instance,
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
	result := Stuck
	switch empty {
	case Restore:
		result = Restored
	case TakeOver:
		result = Begun
	}
	for _, s := range steps[:len(steps)-1] {
		switch s.Action.Verdict {
		case Position, Rescue:
			return Rescued
		case Start, Claim:
			result = GoesOn
		case Wait:
			if result == Stuck && slices.Contains([]string{"wait survivors", "wait rescue"}, s.Action.Row) {
				result = Rescued
			}
		}
	}
	return result
}
