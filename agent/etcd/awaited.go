package etcd

import (
	"fmt"
	"slices"
	"strings"

	"rekindle/agent/aws"
	"rekindle/internal/human"
)

// ShuttingDownRisk says what can go wrong if the masters go on without an instance that is still shutting down.
const ShuttingDownRisk = "if a majority of the voters still runs on such instances, it can accept writes until its agents read the " +
	"store, and those writes are lost"

// RecoverCommand returns the command that makes the masters go on without instances that EC2 cannot end. flags name the store.
func RecoverCommand(instances []string, flags string) string {
	return human.Join(" ", "rekindle etcd recover --shutting-down", strings.Join(instances, ","), flags, "--yes")
}

// These return the instances for which a rule waits.
func (s *assessment) awaitsHolder() []string      { return []string{s.Record.Holder.Instance} }
func (s *assessment) awaitsOldInstance() []string { return []string{s.me().Instance} }

// awaitsMembers returns the instances of the other members that are not lost and have not recorded a position.
func (s *assessment) awaitsMembers() (ids []string) {
	for _, m := range s.Record.Members {
		if m.Instance != s.Self && m.Lost == "" && m.Position == nil {
			ids = append(ids, m.Instance)
		}
	}
	return ids
}

// awaitsRescuers returns the instances that rescue the cluster, or could take that over.
func (s *assessment) awaitsRescuers() []string {
	ids := s.awaitsMembers()
	for _, m := range s.Record.Former {
		if m.Instance != s.Self && m.Lost == "" && !slices.Contains(ids, m.Instance) {
			ids = append(ids, m.Instance)
		}
	}
	return ids
}

// explain adds to an action what EC2 says of the instances that it waits for, and gives the hint that fits their states. It changes
// no verdict.
func (in *Instances) explain(a Action, awaited []string) Action {
	if in == nil {
		return a
	}
	var said []string
	stuck := false
	by := map[aws.InstanceState][]string{}
	for _, id := range awaited {
		state := in.States[id]
		if !state.Up() && !state.Leaving() {
			continue
		}
		by[state] = append(by[state], id)
		said = append(said, id+" is "+string(state))
		stuck = stuck || in.Stuck[id]
	}
	if len(said) == 0 {
		return a
	}
	a.Why += "; EC2 says that " + human.List(said...)

	ending, stopped := by[aws.ShuttingDown], slices.Concat(by[aws.Stopped], by[aws.Stopping])
	switch {
	case stuck:
		a.Hint = fmt.Sprintf("EC2 cannot terminate %s, and may take hours. Going on without it has a risk: %s. To go on, run",
			human.List(ending...), ShuttingDownRisk)
		a.Command = "sudo " + RecoverCommand(ending, "")
	case len(ending) > 0:
		a.Hint = fmt.Sprintf("wait: this node continues once EC2 has terminated %s. If that takes over %.0f minutes, a command appears here",
			human.List(ending...), aws.StuckAfter.Minutes())
	case len(stopped) > 0:
		a.Hint = fmt.Sprintf("start %s; if an instance is lost for good, terminate it", human.List(stopped...))
	case a.Hint == hintVoters:
		a.Hint = "reboot an instance that hangs, which keeps its data; if it is lost for good, terminate it"
	}
	return a
}

// explainJoin explains a join that members on stopped or ending instances hold up: etcd adds no member while a voter is silent. It
// uses the states from the last attempt, so that a join asks EC2 no more often.
func (r *Reconciler) explainJoin(cluster string, facts Facts, a Action) Action {
	var last *Instances
	r.memory().of(cluster, func(w *clusterMemory) { last = w.instances })
	if last == nil {
		return a
	}
	members := (&assessment{Facts: facts}).awaitsMembers()
	return last.explain(a, slices.DeleteFunc(members, func(id string) bool { return !last.States[id].Leaving() }))
}

// advice returns the hint with its command.
func (a Action) advice() string { return human.Join(": ", a.Hint, a.Command) }
