package move

import (
	"fmt"
	"slices"
	"strings"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/pki"
	"rekindle/internal/human"
)

// Step is the next thing to do. Its Name is that of a section in docs/guides/move-in.md.
type Step struct {
	Name    string   `json:"name"`
	Do      string   `json:"do"`
	Cost    string   `json:"cost,omitempty"`
	Dangers []string `json:"dangers,omitempty"`
}

// The names of the steps that callers branch on.
const (
	StepCompare = "compare"
	StepDone    = "done"
	stepRetire  = "retire"
)

// WayBack says whether the old tool can still have the cluster back without loss.
type WayBack struct {
	Open bool   `json:"open"`
	How  string `json:"how"`
}

// Assessment says how far a move has come.
type Assessment struct {
	Next        Step     `json:"next"`
	WayBack     WayBack  `json:"wayBack"`
	OldMembers  []string `json:"oldMembers"`
	NewMembers  []string `json:"newMembers"`
	Unreachable string   `json:"unreachable,omitempty"`
	// Comparison is nil if no old API server was asked.
	Comparison *Comparison `json:"comparison,omitempty"`
}

// The dangers that several steps have.
const (
	dangerDelete = "never run `kops delete cluster`: it deletes by the cluster's tag, so also the new instances and the volumes of PersistentVolumes"
	dangerRoll   = "do not upgrade or roll the old masters, and keep their groups from replacing instances"
	dangerFork   = "an old master that starts again is a second cluster: scale their groups to zero first"
)

// Assess says where a move stands.
func Assess(f Facts) Assessment {
	r := Assessment{OldMembers: []string{}, NewMembers: []string{}, WayBack: wayBack(f.Record)}
	if f.Record != nil {
		for _, m := range f.Record.Members {
			if m.IsOurs() {
				r.NewMembers = append(r.NewMembers, m.Name+human.When(m.Learner, " (joining)"))
			} else {
				r.OldMembers = append(r.OldMembers, m.Name)
			}
		}
	}
	if f.Unreachable != nil {
		r.Unreachable = f.Unreachable.Error()
	}
	if f.Cluster != nil && f.Cluster.Old != nil && f.Ours.Plan != nil && len(f.Ours.Authorities) == len(pki.Names) {
		r.Comparison = new(Compare(f.Cluster.Old, f.Ours))
	}

	r.Next = next(f, r.Comparison)
	if f.BeginsEmpty {
		r.Next.Dangers = append(r.Next.Dangers, "launch no master yet: after `rekindle pki import --new-cluster` it creates an empty cluster")
	}
	if f.Record != nil && (f.Cluster == nil || f.Cluster.Tool != Kubeadm) {
		r.Next.Dangers = append(r.Next.Dangers, dangerDelete)
	}
	return r
}

func wayBack(record *etcd.Lineage) WayBack {
	switch {
	case record == nil:
		return WayBack{Open: true, How: "nothing in the old cluster has changed"}
	case record.Move == etcd.Importing, record.Move == etcd.Imported:
		return WayBack{Open: true, How: "start the old masters instead of the new ones"}
	case record.Move == etcd.Returned:
		return WayBack{Open: true, How: "it has been taken"}
	case record.CanGoBack():
		return WayBack{Open: true, How: "uncordon the old workers, drain the new nodes, and run `rekindle move back`; nothing is lost"}
	}
	return WayBack{How: "only the old tool's restore is left, from `rekindle etcd snapshot --to FILE`; later writes are lost"}
}

func next(f Facts, compared *Comparison) Step {
	record := f.Record
	switch {
	case len(f.Ours.Authorities) < len(pki.Names):
		return Step{Name: "keys", Do: "run `rekindle pki import` with all of the old cluster's keys", Cost: "none",
			Dangers: []string{"launch no master before: it would create keys of its own, or another cluster"}}
	case f.Ours.Plan == nil:
		return Step{Name: "publish", Do: "run `rekindle convert`, `rekindle mirror` and `rekindle publish`", Cost: "none"}
	case record != nil && record.Move != "":
		return interlude(record)
	case compared != nil && compared.Blocked():
		return Step{Name: StepCompare, Do: "correct what is marked BLOCKS, and publish again", Cost: "none",
			Dangers: []string{"a new master serves clients as soon as it runs, also those that find it through the Service `kubernetes`"}}
	case record == nil && compared == nil:
		return Step{Name: "adopt", Do: "run this command with --live ENDPOINT, to compare the two control planes. If the cluster is down, " +
			"run `rekindle etcd import` instead", Cost: "none"}
	case record == nil:
		return Step{Name: "adopt", Do: "take a snapshot with etcdctl, then run `rekindle etcd adopt --live ENDPOINT`",
			Cost: "none: only the store changes", Dangers: []string{dangerRoll}}
	case record.HasForeign():
		return beside(f)
	}
	return afterwards(f)
}

// interlude returns the step during an import, or after the cluster has gone back.
func interlude(record *etcd.Lineage) Step {
	switch {
	case record.Move == etcd.Importing:
		return Step{Name: "import", Do: "wait for `rekindle etcd import`, or run it again if it was interrupted"}
	case record.Move == etcd.Imported:
		return Step{Name: "import", Do: "launch the masters; the first one restores the snapshot",
			Cost: "all that the old cluster wrote after the snapshot is lost", Dangers: []string{dangerFork}}
	case slices.ContainsFunc(record.Members, etcd.Member.IsOurs):
		return Step{Name: "back", Do: "run `rekindle move back` again: it was interrupted",
			Dangers: []string{"terminate no new master before: etcd could lose its quorum"}}
	}
	return Step{Name: "back", Do: "terminate the new masters and minions. To try again, run `rekindle etcd adopt --live ENDPOINT`, " +
		"or `rekindle etcd import` if the old etcd is lost"}
}

// beside returns the step while old and new masters share etcd.
func beside(f Facts) Step {
	var old []etcd.Member
	ours := 0
	for _, m := range f.Record.Members {
		switch {
		case m.IsForeign():
			old = append(old, m)
		case m.IsOurs() && !m.Learner && m.Lost == "":
			ours++
		}
	}
	quorum := fmt.Sprintf("etcd needs %d of its %d voters: never stop or terminate several masters at once, old or new", (ours+len(old))/2+1, ours+len(old))

	switch wanted := min(len(old), 3); {
	case ours < wanted || f.Record.Change != nil && f.Record.Change.Kind != etcd.Remove:
		return Step{Name: "masters", Do: fmt.Sprintf("launch the new masters, and wait until they vote: %d of at least %d do", ours, wanted),
			Cost: "each copies etcd's data; writes pause for a moment when the first takes the leadership", Dangers: []string{dangerRoll, quorum}}
	case !HasBackup(f.Record, f.Backups):
		return Step{Name: "masters", Do: "wait for the first backup; `rekindle status STORE` says if one fails", Dangers: []string{quorum}}
	case f.Cluster == nil:
		return Step{Name: "workers", Do: "run this command where it reaches the masters, to see whether the old workers are drained",
			Dangers: []string{quorum}}
	}

	if busy := f.Cluster.busyWorkers(); len(busy) > 0 {
		do := "drain the old workers, one at a time: " + human.Shorten(strings.Join(busy, ", "), 200, "...")
		return Step{Name: "workers", Do: human.When(f.Cluster.Minions == 0, "launch minions, and then ") + do,
			Cost:    "every pod moves once, as its disruption budget allows",
			Dangers: []string{"pods with local volumes lose their data", "keep the drained workers: they are part of the way back", quorum}}
	}
	return retire(old, f.Cluster, quorum)
}

func retire(old []etcd.Member, c *Cluster, quorum string) Step {
	m := old[max(0, slices.IndexFunc(old, func(m etcd.Member) bool { return !slices.Contains(c.OldAPIs, m.Address) }))]
	s := Step{Name: stepRetire, Do: "run `rekindle move retire STORE " + m.Name + "`. Afterwards, " + c.AfterRetiring(len(old)),
		Cost:    "clients of its API server connect again, and its controllers' successors wait up to 15 s",
		Dangers: []string{"wait until the API server's process has ended: its clients keep their watches until then", "stop its etcd only after it is retired", quorum}}
	if slices.Contains(c.OldAPIs, m.Address) {
		s.Do = "put the new masters behind the API's load balancer or name, take " + m.Address + " out, and stop its API server. Then " + s.Do
	}
	if len(old) == 1 {
		s.Dangers = append(s.Dangers, "this is the last old member: retiring it closes the way back")
	}
	return s
}

// AfterRetiring says what to do with a retired master, one of so many. kOps' API servers also need the quorum of its etcd for events, which
// keeps all its members. The Cluster may be nil.
func (c *Cluster) AfterRetiring(old int) string {
	switch {
	case old == 1:
		return "scale the old masters' groups to zero, and keep their volumes"
	case c != nil && c.Tool == Kubeadm:
		return "scale its group to zero, and keep its volume"
	}
	return "keep it running until the last old master is retired: kOps' etcd for events needs it"
}

// HasBackup reports whether the record's generation can be restored.
func HasBackup(record *etcd.Lineage, entries []backup.Entry) bool {
	return slices.ContainsFunc(entries, func(e backup.Entry) bool { return e.Complete && e.Generation == record.Generation })
}

func (c *Cluster) busyWorkers() (names []string) {
	for _, n := range c.OldNodes {
		if !n.Master && !n.Drained {
			names = append(names, n.Name)
		}
	}
	return names
}

// afterwards returns the step once all members are ours.
func afterwards(f Facts) Step {
	if f.Cluster == nil {
		return Step{Name: "clean up", Do: "run this command where it reaches the masters, to see what is left of the old cluster"}
	}

	var todo []string
	if busy := f.Cluster.busyWorkers(); len(busy) > 0 {
		todo = append(todo, "drain "+human.Shorten(strings.Join(busy, ", "), 200, "..."))
	}
	if n := len(f.Cluster.OldNodes); n > 0 {
		todo = append(todo, "terminate the instances of "+human.Count(n, "old Node", "old Nodes")+", such as "+f.Cluster.OldNodes[0].Name+
			", and delete the Nodes that stay")
	}
	if len(f.Cluster.Leftovers) > 0 {
		todo = append(todo, "run `kubectl -n kube-system delete "+strings.Join(f.Cluster.Leftovers, " ")+"`")
	}
	if todo == nil {
		return Step{Name: StepDone, Do: "nothing: the cluster has moved in"}
	}
	return Step{Name: "clean up", Do: strings.Join(todo, "; "), Cost: "none",
		Dangers: []string{"an old group that launches a master may start a second cluster: delete the groups"}}
}
