package overview

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"rekindle/agent/health/bulletin"
	"rekindle/agent/status"
	"rekindle/internal/human"
)

// Unread returns the overview of a store that cannot be read.
func Unread(store string, why error) Overview {
	return status.Sanitized(Overview{Version: Version, Store: store, State: Degraded, At: time.Now().UTC().Truncate(time.Second),
		Problems: []string{"the store cannot be read: " + why.Error()}})
}

// ExitCode returns the exit code for several clusters. One that is down counts more than one that is degraded.
func ExitCode(all []Overview) int {
	for _, state := range []State{Down, Degraded} {
		if slices.ContainsFunc(all, func(o Overview) bool { return o.State == state }) {
			return state.ExitCode()
		}
	}
	return 0
}

// PrintLines writes one line for each cluster.
func PrintLines(w io.Writer, all []Overview) {
	rows := [][]string{{"CLUSTER", "STATE", "KUBERNETES", "MASTERS", "NODES", "WRITES STORED", "ROLL-OUT", "PROBLEM"}}
	for _, o := range all {
		name := o.Cluster
		if name == "" || slices.ContainsFunc(all, func(other Overview) bool { return other.Cluster == name && other.Store != o.Store }) {
			name = o.Store
		}
		row := []string{name, strings.ToUpper(string(o.State)), cmp.Or(o.Kubernetes, new(Kubernetes)).Version, o.readyMasters(), o.readyNodes(), "", "", ""}

		if len(o.Etcd) > 0 && o.Etcd[0].Reach != nil {
			row[5] = sections{o.At}.ago(o.Etcd[0].Reach.Until)
		}
		if o.Rollout != nil {
			row[6] = fmt.Sprintf("%d: %s", o.Rollout.Newest.Serial, o.Rollout.Result)
		}
		if len(o.Problems) > 0 {
			row[7] = human.Truncate(o.Problems[0], 100) + human.When(len(o.Problems) > 1, fmt.Sprintf(" (and %d more)", len(o.Problems)-1))
		}
		for i := range row {
			row[i] = cmp.Or(row[i], "-")
		}
		rows = append(rows, row)
	}
	fmt.Fprintln(w, strings.Join(human.Align(rows), "\n"))
}

func (o *Overview) readyMasters() string {
	ready := slices.DeleteFunc(slices.Clone(o.Masters), func(n Node) bool { return n.State != string(status.StateReady) })
	return human.When(len(o.Masters) > 0, fmt.Sprintf("%d/%d", len(ready), len(o.Masters)))
}

func (o *Overview) readyNodes() string {
	if o.Nodes == nil || o.Nodes.Outdated {
		return ""
	}
	ready, all := 0, 0
	for _, g := range o.Nodes.Groups {
		if all += g.Count; g.State != bulletin.NotReady {
			ready += g.Count
		}
	}
	return fmt.Sprintf("%d/%d", ready, all)
}
