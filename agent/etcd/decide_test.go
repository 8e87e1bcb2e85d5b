package etcd

import (
	"cmp"
	"errors"
	"slices"
	"testing"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/etcd/peers"
)

var errDown = errors.New("503")

// cluster returns the record of a running cluster. Member "a" is on i-a, and so on.
func cluster(generation int, names ...string) *Lineage {
	r := &Lineage{UID: "u", Generation: generation, State: Running, Token: ClusterToken("u", generation), Holder: LastWriter{Instance: "i-a", Nonce: "n"}}
	for _, name := range names {
		r.Members = append(r.Members, Member{Name: name, Instance: "i-" + name, PeerURL: "https://" + name, ClientURL: "https://" + name})
	}
	return r
}

func with(r *Lineage, edit func(*Lineage)) *Lineage {
	edit(r)
	return r
}

// in names the record's store.
func in(store string, r *Lineage) *Lineage {
	r.Store = store
	return r
}

func moving(move string) func(*Lineage) { return func(r *Lineage) { r.Move = move } }

func rolled(r *Lineage) { r.Rollback = &Rollback{Backup: "1/x-5", Generation: r.Generation} }

func data(state datadir.State, member string, generation int) datadir.Found {
	return datadir.Found{State: state, Position: datadir.Position{Term: 3, Index: 30}, Marker: &datadir.Marker{
		UID: "u", Generation: generation, Member: member, Token: ClusterToken("u", generation), Instance: "i-" + member,
	}}
}

func fresh(member string, generation int) datadir.Found {
	f := data(datadir.Empty, member, generation)
	f.Marker.Fresh, f.Position = true, datadir.Position{}
	return f
}

func gone(ids ...string) *Instances {
	all := &Instances{Gone: map[string]bool{}, Stopped: map[string]bool{}}
	for _, id := range ids {
		all.Gone[id] = true
	}
	return all
}

// lately is like gone, for instances that disappeared only recently.
func lately(ids ...string) *Instances {
	all := gone(ids...)
	all.Recent = all.Gone
	return all
}

func at(term, index uint64) *datadir.Position { return &datadir.Position{Term: term, Index: index} }

var (
	empty   = datadir.Found{State: datadir.Empty}
	noTrace = &Trace{}
	silent  = &Quorum{}
	answers = &Quorum{Reachable: true}
	some    = &Backups{Entries: []backup.Entry{{ID: "1/x-5"}}}
	none    = &Backups{}
)

type decision struct {
	row   string
	want  Verdict
	facts Facts
}

// decisions covers every row of the decision table. The local instance is i-a.
var decisions = []decision{
	{"start unknown", Start, Facts{RecordUnknown: errDown, Found: data(datadir.Sound, "a", 1)}},
	{"unknown", Wait, Facts{RecordUnknown: errDown, Found: empty}},
	{"unknown", Wait, Facts{RecordUnknown: errDown, Found: data(datadir.Sound, "b", 1)}},                 // a volume moved from another instance
	{"unknown", Wait, Facts{RecordUnknown: errDown, Found: data(datadir.Sound, "a", 1), Reported: true}}, // reported as lost
	{"unknown", Wait, Facts{RecordUnknown: errDown, Found: data(datadir.Torn, "a", 1)}},
	{"run without record", Start, Facts{Found: data(datadir.Busy, "a", 1)}},
	{"adopt data", Stop, Facts{Found: data(datadir.Sound, "a", 1)}},
	{"adopt data", Stop, Facts{Found: datadir.Found{State: datadir.Sound}}},
	{"adopt data", Stop, Facts{Found: fresh("a", 1)}},
	{"unknown trace", Wait, Facts{Found: empty, Trace: &Trace{Unknown: errDown}}},
	{"adopt", Stop, Facts{Found: empty, Trace: &Trace{Found: true}}},
	{"awaited", Stop, Facts{Found: empty, Trace: &Trace{Found: true, Awaited: true}}},
	{"importing", Wait, Facts{Record: with(cluster(1, "b"), moving(Importing)), Found: empty, Quorum: silent, Instances: gone("i-b"), Backups: some}},
	{"moved back", Stop, Facts{Record: with(cluster(1, "b"), moving(Returned)), Found: empty, Quorum: answers}},
	{"running", Start, Facts{Record: with(cluster(1, "a", "b"), moving(Returned)), Found: data(datadir.Busy, "a", 1)}}, // the quorum may need it
	{"create", Create, Facts{Found: empty, Trace: noTrace}},
	{"halt failed over", Halt, Facts{Store: "old", Record: in("old", cluster(1, "a")).Fenced("new"), Found: data(datadir.Busy, "a", 1)}},
	{"failed over", Stop, Facts{Store: "old", Record: in("old", cluster(1, "a")).Fenced("new"), Found: data(datadir.Sound, "a", 1)}},
	{"failed over", Stop, Facts{Store: "old", Record: in("old", cluster(1, "b")).Fenced("new"), Found: empty, Instances: gone("i-b"), Backups: some}},
	{"run on copy", Start, Facts{Store: "new", Record: in("old", cluster(1, "a")), Found: data(datadir.Sound, "a", 1)}},
	// The fence was replicated over the new store's record.
	{"run on copy", Start, Facts{Store: "new", Record: in("old", cluster(1, "b")).Fenced("new"), Found: data(datadir.Busy, "a", 1002),
		Overwritten: &Overwritten{Unknown: errDown}}},
	{"put back", PutBack, Facts{Store: "new", Record: in("old", cluster(1, "b")).Fenced("new"), Found: empty,
		Overwritten: &Overwritten{Record: failedOver("c")}}},
	{"copy", Stop, Facts{Store: "new", Record: in("old", cluster(1, "b")), Found: empty, Quorum: answers}},
	{"copy", Stop, Facts{Store: "new", Record: in("old", cluster(1, "b")), Found: data(datadir.Sound, "b", 1), Instances: gone("i-b")}},
	{"join", Join, Facts{Store: "old", Record: in("old", cluster(1, "b")), Found: empty, Quorum: answers}},
	{"newer backups", Stop, Facts{Record: cluster(1, "b"), Found: empty, Quorum: silent, Instances: gone("i-b"), Backups: reaching(2, 6)}},
	{"newer backups", Stop, Facts{Record: cluster(1, "a"), Found: seated("a"), Backups: reaching(2, 6)}},
	{"newer backups", Stop, Facts{Record: with(cluster(1, "b"), holder(Creating, "i-b")), Found: empty, Instances: gone("i-b"), Backups: reaching(1, 6)}},
	{"unknown backups", Wait, Facts{Record: with(cluster(1, "b"), holder(Creating, "i-b")), Found: empty, Instances: gone("i-b"), Backups: &Backups{Unknown: errDown}}},
	{"relist", Relist, Facts{Record: cluster(1, "b", "c"), Found: data(datadir.Busy, "a", 1), Seat: &Seat{Member: &peers.Member{Name: "a"}}}},
	{"unmarked", Stop, Facts{Record: cluster(1, "a"), Found: datadir.Found{State: datadir.Sound}}},
	{"halt foreign", Halt, Facts{Record: with(cluster(1, "a"), func(r *Lineage) { r.UID = "v" }), Found: data(datadir.Busy, "a", 1)}},
	{"foreign", Stop, Facts{Record: with(cluster(1, "a"), func(r *Lineage) { r.UID = "v" }), Found: data(datadir.Sound, "a", 1)}},
	{"run beside older record", Start, Facts{Record: cluster(1, "a"), Found: data(datadir.Busy, "a", 2)}},
	{"older record", Stop, Facts{Record: cluster(1, "a"), Found: data(datadir.Sound, "a", 2)}},

	{"halt superseded", Halt, Facts{Record: cluster(2, "b"), Found: data(datadir.Busy, "a", 1)}},
	{"halt superseded", Halt, Facts{Record: cluster(1, "b", "c"), Found: data(datadir.Busy, "a", 1)}},
	{"halt superseded", Halt, Facts{Record: with(cluster(1, "a"), func(r *Lineage) { r.Members[0].Instance = "i-z" }), Found: data(datadir.Busy, "a", 1)}},
	{"halt superseded", Halt, Facts{Record: with(cluster(1, "a"), func(r *Lineage) { r.Members[0].Lost = "operator" }), Found: data(datadir.Busy, "a", 1)}},
	{"halt leaderless", Halt, Facts{Record: cluster(1, "a", "b", "c"), Found: data(datadir.Busy, "a", 1), Leaderless: true, Quorum: silent, Instances: gone("i-b", "i-c")}},
	// An operator rolls the cluster back. All members stop and record their positions, then one starts the new generation.
	{"halt for rollback", Halt, Facts{Record: with(cluster(1, "a", "b", "c"), rolled), Found: data(datadir.Busy, "a", 1)}},
	{"position", Position, Facts{Record: with(cluster(1, "a", "b", "c"), rolled), Found: data(datadir.Sound, "a", 1), Quorum: answers, Instances: gone()}},
	{"wait survivors", Wait, Facts{Record: with(survivors("a"), rolled), Found: data(datadir.Sound, "a", 1), Quorum: silent, Instances: gone()}},
	{"rescue", Rescue, Facts{Record: with(survivors("a", "b", "c", "d", "e"), rolled), Found: data(datadir.Sound, "a", 1), Quorum: silent, Instances: gone()}},
	{"taken back", Claim, Facts{Record: survivors("a"), Found: data(datadir.Sound, "a", 1), Quorum: silent, Instances: gone()}}, // the rollback was canceled
	{"wait quorum", Wait, Facts{Record: with(cluster(1, "b", "c"), rolled), Found: empty, Quorum: answers, Instances: gone()}},
	{"running", Start, Facts{Record: cluster(1, "a", "b", "c"), Found: data(datadir.Busy, "a", 1), Leaderless: true, Quorum: silent, Instances: gone("i-b")}},
	{"running", Start, Facts{Record: cluster(1, "a"), Found: data(datadir.Busy, "a", 1), Leaderless: true}},
	{"running", Start, Facts{Record: cluster(1, "a", "b", "c"), Found: data(datadir.Busy, "a", 1)}},

	{"set aside shrunk", SetAside, Facts{Record: with(rescuing("a", survivors("a", "b")), func(r *Lineage) { r.Former[0].Position = at(3, 31) }), Found: data(datadir.Sound, "a", 1)}},
	{"set aside shrunk", SetAside, Facts{Record: with(rescuing("b", survivors("a", "b")), func(r *Lineage) { r.Former[0].Position = at(4, 2) }), Found: data(datadir.Sound, "a", 1)}},
	{"resume rescue", Rescue, Facts{Record: rescuing("a", cluster(1, "a", "b", "c")), Found: data(datadir.Sound, "a", 1)}},
	{"resume rescue", Rescue, Facts{Record: rescuing("a", cluster(1, "a", "b", "c")), Found: empty}},
	{"moved rescuer", Claim, Facts{Record: rescuing("b", survivors("a", "b")), Found: data(datadir.Sound, "b", 1), Instances: gone("i-b")}},
	{"moved rescuer", Claim, Facts{Record: with(rescuing("a", survivors("a", "b")), func(r *Lineage) { r.Members[0].Lost, r.Former[0].Lost = "disk", "disk" }), Found: data(datadir.Sound, "a", 1)}},
	{"moved rescuer", Claim, Facts{Record: rescuing("a", survivors("a", "b")), Found: data(datadir.Sound, "a", 1), Reported: true}},
	{"set aside torn", SetAside, Facts{Record: cluster(1, "a"), Found: data(datadir.Torn, "a", 1)}},
	{"set aside torn", SetAside, Facts{Record: rescuing("a", cluster(1, "a", "b", "c")), Found: data(datadir.Torn, "a", 1)}},
	{"rescue after rescuer", Rescue, Facts{Record: rescuing("b", survivors("a", "b")), Found: data(datadir.Sound, "a", 1), Instances: gone("i-b", "i-c", "i-d", "i-e")}},
	{"wait rescue", Wait, Facts{Record: rescuing("b", survivors("a", "b")), Found: data(datadir.Sound, "a", 1), Instances: gone("i-c", "i-d", "i-e")}},
	{"wait rescue", Wait, Facts{Record: rescuing("b", survivors("b", "c")), Found: data(datadir.Sound, "c", 1), Instances: gone("i-b", "i-d", "i-e")}}, // c's instance may still be running
	{"rescue after rescuer", Rescue, Facts{Record: with(rescuing("b", survivors("b", "c")), without("a")), Found: data(datadir.Sound, "c", 1), Instances: gone("i-b", "i-c", "i-d", "i-e")}},
	{"set aside older", SetAside, Facts{Record: with(rescuing("b", survivors("a", "b")), func(r *Lineage) { r.Former[0].Lost = "disk" }), Found: data(datadir.Sound, "a", 1)}},
	{"set aside older", SetAside, Facts{Record: cluster(2, "b"), Found: data(datadir.Sound, "a", 1)}},

	{"set aside removed", SetAside, Facts{Record: cluster(1, "b", "c"), Found: data(datadir.Sound, "a", 1)}},
	{"set aside removed", SetAside, Facts{Record: with(cluster(1, "a", "b"), func(r *Lineage) { r.Members[0].ID = "8" }), Found: seated("a")}},
	// A removal is never canceled, even if its target comes back.
	{"set aside removed", SetAside, Facts{Record: with(cluster(1, "a", "b", "c"), func(r *Lineage) { r.Change = &Change{Kind: Remove, Member: "b", Instance: "i-c"} }), Found: data(datadir.Sound, "b", 1)}},
	{"set aside removed", SetAside, Facts{Record: with(cluster(1, "a", "b", "c"), func(r *Lineage) {
		r.Members[0].Lost, r.Change = "disk", &Change{Kind: Remove, Member: "b", Also: []string{"a"}, Instance: "i-c"}
	}), Found: data(datadir.Sound, "a", 1)}},
	{"set aside unseated", SetAside, Facts{Record: cluster(1, "a", "b", "c"), Found: seated("a"), Quorum: led(peers.Progress{ID: 8})}},
	{"set aside overtaken", SetAside, Facts{Record: cluster(1, "a", "b", "c"), Found: seated("a"), Quorum: led(peers.Progress{ID: 7, Confirmed: 31})}},
	{"set aside overtaken", SetAside, Facts{Record: cluster(1, "b"), Found: seated("b"), Quorum: led(peers.Progress{ID: 7, Confirmed: 31, Follows: true})}},
	{"start", Start, Facts{Record: cluster(1, "a", "b", "c"), Found: seated("a"), Quorum: led(peers.Progress{ID: 7, Confirmed: 30, Follows: true})}},
	{"set aside copy", SetAside, Facts{Record: cluster(1, "b"), Found: seated("b"), Quorum: led(peers.Progress{ID: 7, Confirmed: 30, Follows: true}), Instances: gone()}},
	{"wait old instance", Wait, Facts{Record: cluster(1, "b"), Found: seated("b"), Quorum: silent, Instances: gone()}},
	{"lost beside", Report, Facts{Record: cluster(1, "a", "b"), Found: seated("b"), Quorum: silent, Instances: gone()}}, // a's disk is gone
	{"moved volume", Claim, Facts{Record: cluster(1, "a", "b"), Found: seated("b"), Quorum: led(peers.Progress{ID: 7, Confirmed: 30}), Instances: gone("i-b")}},
	{"moved volume", Claim, Facts{Record: cluster(1, "a", "b", "c"), Found: data(datadir.Sound, "b", 1), Instances: gone("i-b")}},
	{"moved volume", Claim, Facts{Record: cluster(1, "a", "b", "c"), Found: data(datadir.Sound, "b", 1), Instances: &Instances{Stopped: map[string]bool{"i-b": true}}}},
	{"wait old instance", Wait, Facts{Record: cluster(1, "b", "c"), Found: data(datadir.Sound, "b", 1), Instances: gone()}},
	{"wait old instance", Wait, Facts{Record: cluster(1, "b", "c"), Found: data(datadir.Sound, "b", 1), Instances: &Instances{Unknown: errDown}}},
	{"found again", Claim, Facts{Record: with(cluster(1, "a", "b"), func(r *Lineage) { r.Members[0].Lost = "disk" }), Found: data(datadir.Sound, "a", 1)}},
	{"resume", Start, Facts{Record: with(cluster(1, "a"), func(r *Lineage) { r.State = Restoring }), Found: data(datadir.Sound, "a", 1)}},
	{"taken back", Claim, Facts{Record: survivors("a"), Found: data(datadir.Sound, "a", 1), Quorum: answers}},
	{"taken back", Claim, Facts{Record: cluster(1, "a", "b", "c"), Found: data(datadir.Sound, "a", 1), Reported: true, Quorum: answers}},
	{"taken back", Claim, Facts{Record: with(cluster(1, "a"), func(r *Lineage) { r.State = Restoring }), Found: data(datadir.Sound, "a", 1), Reported: true}},
	{"start", Start, Facts{Record: cluster(1, "a"), Found: data(datadir.Sound, "a", 1)}},
	{"start", Start, Facts{Record: cluster(1, "a", "b", "c"), Found: data(datadir.Sound, "a", 1), Quorum: answers}},
	{"start", Start, Facts{Record: cluster(1, "a", "b", "c"), Found: data(datadir.Sound, "a", 1), Quorum: silent, Instances: gone("i-b")}},
	{"start", Start, Facts{Record: cluster(1, "a", "b", "c"), Found: data(datadir.Sound, "a", 1), Quorum: silent, Instances: &Instances{Unknown: errDown}}},
	// With no voters left, a learner may have the only copy of the data.
	{"position", Position, Facts{Record: with(cluster(1, "a", "b"), learner("a")), Found: data(datadir.Sound, "a", 1), Quorum: silent, Instances: gone("i-b")}},
	{"rescue", Rescue, Facts{Record: with(cluster(1, "a", "b"), func(r *Lineage) { learner("a")(r); r.Members[0].Position = at(3, 30) }), Found: data(datadir.Sound, "a", 1), Quorum: silent, Instances: gone("i-b")}},
	// A learner that is being promoted may not be a voter yet. Without it, quorum is lost.
	{"position", Position, Facts{Record: with(cluster(1, "a", "b", "c"), func(r *Lineage) {
		learner("c")(r)
		r.Change = &Change{Kind: Promote, Member: "c", Instance: "i-c"}
	}), Found: data(datadir.Sound, "a", 1), Quorum: silent, Instances: gone("i-b")}},
	{"wait survivors", Wait, Facts{Record: with(survivors("a"), func(r *Lineage) {
		r.Members = r.Members[:3]
		learner("c")(r)
		r.Change = &Change{Kind: Promote, Member: "c", Instance: "i-c"}
	}), Found: data(datadir.Sound, "a", 1), Quorum: silent, Instances: gone("i-b")}},
	{"wait voters", Wait, Facts{Record: with(cluster(1, "a", "b", "c"), learner("a")), Found: data(datadir.Sound, "a", 1), Quorum: silent, Instances: gone("i-b")}},
	{"position", Position, Facts{Record: cluster(1, "a", "b", "c"), Found: data(datadir.Sound, "a", 1), Quorum: silent, Instances: gone("i-b", "i-c")}},
	{"rescue", Rescue, Facts{Record: survivors("a", "b"), Found: data(datadir.Sound, "a", 1), Quorum: silent, Instances: gone("i-c", "i-d", "i-e")}},
	{"wait survivors", Wait, Facts{Record: survivors("a"), Found: data(datadir.Sound, "a", 1), Quorum: silent, Instances: gone("i-c", "i-d", "i-e")}},
	// This cluster has moved a volume before, so the other members' volumes may yet be reattached.
	{"wait volumes", Wait, Facts{Record: survivors("a"), Found: data(datadir.Sound, "a", 1), Quorum: silent, Instances: lately("i-c", "i-d", "i-e")}},
	{"running", Start, Facts{Record: cluster(1, "a", "b", "c"), Found: data(datadir.Busy, "a", 1), Leaderless: true, Quorum: silent, Instances: lately("i-b", "i-c")}},
	{"position", Position, Facts{Record: with(cluster(1, "a", "b", "c"), func(r *Lineage) {
		for i := range r.Members {
			r.Members[i].Name = r.Members[i].Instance
		}
	}), Found: data(datadir.Sound, "i-a", 1), Quorum: silent, Instances: lately("i-b", "i-c")}},
	{"wait survivors", Wait, Facts{Record: with(survivors("a", "b"), func(r *Lineage) { r.Members[1].Position = at(3, 31) }), Found: data(datadir.Sound, "a", 1), Quorum: silent, Instances: gone("i-c", "i-d", "i-e")}},

	// The backups are ahead of the local data, which may be a stale copy. That does not matter while a quorum answers.
	{"position", Position, Facts{Record: cluster(1, "a"), Found: seated("a"), Backups: reaching(1, 6)}},
	{"rescue", Rescue, Facts{Record: with(cluster(1, "a"), older("a")), Found: seated("a"), Backups: reaching(1, 6)}},
	{"start", Start, Facts{Record: cluster(1, "a"), Found: seated("a"), Backups: reaching(1, 5)}},
	{"start", Start, Facts{Record: cluster(2, "a"), Found: ofSecond(seated("a")), Backups: reaching(1, 6)}},
	{"start", Start, Facts{Record: cluster(1, "a"), Found: seated("a"), Backups: &Backups{Unknown: errDown}}},
	{"position", Position, Facts{Record: cluster(1, "a", "b", "c"), Found: seated("a"), Quorum: silent, Instances: gone(), Backups: reaching(1, 6)}},
	{"taken back", Claim, Facts{Record: with(cluster(1, "a", "b", "c"), older("a")), Found: seated("a"), Quorum: answers, Backups: reaching(1, 6)}},
	{"wait survivors", Wait, Facts{Record: with(cluster(1, "a", "b", "c"), older("a")), Found: seated("a"), Quorum: silent, Instances: gone(), Backups: reaching(1, 6)}},
	// The recorded position describes an earlier state of the disk.
	{"position", Position, Facts{Record: with(survivors("a", "b"), func(r *Lineage) { r.Members[0].Position = at(3, 31) }), Found: data(datadir.Sound, "a", 1), Quorum: silent, Instances: gone("i-c", "i-d", "i-e")}},
	// A member with all the data does not wait for members that are behind.
	{"halt leaderless", Halt, Facts{Record: with(cluster(1, "a", "b", "c"), older("b", "c")), Found: data(datadir.Busy, "a", 1), Leaderless: true, Quorum: silent, Instances: gone()}},
	{"position", Position, Facts{Record: with(cluster(1, "a", "b", "c"), older("b", "c")), Found: seated("a"), Quorum: silent, Instances: gone(), Backups: reaching(1, 5)}},
	{"start", Start, Facts{Record: with(cluster(1, "a", "b", "c"), older("b")), Found: seated("a"), Quorum: silent, Instances: gone(), Backups: reaching(1, 5)}},

	{"begin", Begin, Facts{Record: with(cluster(1, "a"), func(r *Lineage) { r.State = Creating }), Found: fresh("a", 1)}},
	{"resume restore", Restore, Facts{Record: with(cluster(2, "a"), func(r *Lineage) { r.State = Restoring }), Found: fresh("a", 2)}},
	{"wait holder", Wait, Facts{Record: with(cluster(1, "b"), holder(Creating, "i-b")), Found: empty, Instances: gone()}},
	{"wait holder", Wait, Facts{Record: with(cluster(1, "b"), holder(Restoring, "i-b")), Found: empty, Instances: &Instances{Unknown: errDown}}},
	{"lost former", Report, Facts{Record: rescuing("b", survivors("a", "b")), Found: empty, Instances: gone("i-b")}},
	{"wait former", Wait, Facts{Record: with(rescuing("b", survivors("b", "c")), without("a")), Found: empty, Instances: gone("i-b", "i-d", "i-e")}},
	{"create again", TakeOver, Facts{Record: with(cluster(1, "b"), holder(Creating, "i-b")), Found: empty, Instances: gone("i-b")}},
	{"create again", TakeOver, Facts{Record: with(cluster(1, "a"), holder(Creating, "i-a")), Found: empty}},
	{"resume join", Join, Facts{Record: adding(), Found: empty, Quorum: answers}},
	// All voters died while this node was about to join. It restores like any other node.
	{"restore", Restore, Facts{Record: adding(), Found: empty, Quorum: silent, Instances: gone("i-b"), Backups: some}},
	{"wait quorum", Wait, Facts{Record: adding(), Found: empty, Quorum: silent, Instances: gone()}},
	{"lost disk", Report, Facts{Record: cluster(1, "a", "b"), Found: empty}},
	{"join", Join, Facts{Record: cluster(1, "b", "c"), Found: empty, Quorum: answers}},
	{"wait quorum", Wait, Facts{Record: cluster(1, "b", "c"), Found: empty, Quorum: silent, Instances: gone("i-b")}},
	{"wait quorum", Wait, Facts{Record: cluster(1, "b", "c"), Found: empty, Quorum: silent, Instances: &Instances{Unknown: errDown}}},
	{"unknown backups", Wait, Facts{Record: cluster(1, "b"), Found: empty, Quorum: silent, Instances: gone("i-b"), Backups: &Backups{Unknown: errDown}}},
	{"begin events anew", TakeOver, Facts{Expendable: true, Record: cluster(1, "b"), Found: empty, Quorum: silent, Instances: gone("i-b")}},
	{"wait quorum", Wait, Facts{Expendable: true, Record: cluster(1, "b"), Found: empty, Quorum: silent, Instances: gone()}},
	{"create events", Create, Facts{Expendable: true, OnlyMaster: true, Found: empty, Trace: &Trace{Found: true}}},
	{"adopt", Stop, Facts{Expendable: true, Found: empty, Trace: &Trace{Found: true}}},
	{"set aside unrecorded events", SetAside, Facts{Expendable: true, OnlyMaster: true, Found: data(datadir.Sound, "a", 1)}},
	{"set aside foreign events", SetAside, Facts{Expendable: true, Record: with(cluster(1, "b"), func(r *Lineage) { r.UID = "v" }),
		Found: data(datadir.Sound, "a", 1)}},
	{"no backup", Stop, Facts{Record: cluster(1, "b"), Found: empty, Quorum: silent, Instances: gone("i-b"), Backups: none}},
	{"take over", Restore, Facts{Record: with(cluster(2, "b"), holder(Restoring, "i-b")), Found: empty, Instances: gone("i-b"), Backups: some}},
	{"restore", Restore, Facts{Record: cluster(1, "b", "c"), Found: empty, Quorum: silent, Instances: gone("i-b", "i-c"), Backups: some}},
	{"restore", Restore, Facts{Record: cluster(1), Found: empty, Backups: some}}, // after `rekindle etcd adopt`
	// A pending promotion may already have taken effect, so the learner counts as a voter.
	{"wait quorum", Wait, Facts{Record: with(cluster(1, "b", "c"), func(r *Lineage) { learner("c")(r); r.Change = &Change{Kind: Promote, Member: "c", Instance: "i-c"} }), Found: empty, Quorum: silent, Instances: gone("i-b")}},
}

// seated returns sound data with member ID 7, up to revision 5.
func seated(member string) datadir.Found {
	f := data(datadir.Sound, member, 1)
	f.ID, f.Reach = 7, 5
	return f
}

func ofSecond(f datadir.Found) datadir.Found {
	f.Marker.Generation = 2
	return f
}

func led(members ...peers.Progress) *Quorum { return &Quorum{Reachable: true, Members: members} }

func reaching(generation int, revision int64) *Backups {
	return &Backups{Entries: []backup.Entry{{ID: "x", Generation: generation, Revision: revision, Complete: true}}}
}

// older marks members as waiting with data that is behind the backups.
func older(names ...string) func(*Lineage) {
	return func(r *Lineage) {
		for _, name := range names {
			r.Named(name).Position = &datadir.Position{Term: 3, Index: 30, Behind: true}
		}
	}
}

func holder(state, instance string) func(*Lineage) {
	return func(r *Lineage) { r.State, r.Holder.Instance = state, instance }
}

func learner(name string) func(*Lineage) { return func(r *Lineage) { r.Named(name).Learner = true } }

// without removes a member from Former, the members at the start of a rescue.
func without(name string) func(*Lineage) {
	return func(r *Lineage) {
		r.Former = slices.DeleteFunc(slices.Clone(r.Former), func(m Member) bool { return m.Name == name })
	}
}

// adding returns a cluster with member "b" that "a" is about to join.
func adding() *Lineage {
	return with(cluster(1, "a", "b"), func(r *Lineage) { learner("a")(r); r.Change = &Change{Kind: Add, Member: "a", Instance: "i-a"} })
}

// survivors returns a cluster of five in which the named members have recorded the same log position.
func survivors(positioned ...string) *Lineage {
	r := cluster(1, "a", "b", "c", "d", "e")
	for _, name := range positioned {
		r.Named(name).Position = at(3, 30)
	}
	return r
}

// rescuing returns the record after a member of former has started a rescue.
func rescuing(by string, former *Lineage) *Lineage {
	r := cluster(former.Generation+1, by)
	r.State, r.Holder.Instance, r.Former, r.FormerGeneration = Rescuing, "i-"+by, former.Members, former.Generation
	return r
}

func TestDecide(t *testing.T) {
	covered := map[string]bool{}
	for _, d := range decisions {
		d.facts.Self, d.facts.Backups, d.facts.Seat = "i-a", cmp.Or(d.facts.Backups, none), cmp.Or(d.facts.Seat, new(Seat))
		action := Decide(d.facts)
		covered[action.Row] = true
		if action.Row != d.row || action.Verdict != d.want {
			t.Errorf("%s: row %q, verdict %q, need %q; want verdict %q", d.row, action.Row, action.Verdict, action.Need, d.want)
		}
		if action.Why == "" || (action.Verdict == Stop || action.Verdict == Wait) && action.Hint == "" && action.Row != "wait rescue" {
			t.Errorf("%s: an operator learns nothing from %+v", d.row, action)
		}
	}
	for _, rule := range decisionTable {
		if !covered[rule.Name] {
			t.Errorf("row %q: no case reaches it", rule.Name)
		}
	}
}

// Decide requests the missing facts that it needs, and no others.
func TestDecideAsks(t *testing.T) {
	for _, d := range decisions {
		full := d.facts
		full.Self = "i-a"
		asked := Facts{Self: full.Self, Store: full.Store, Found: full.Found, Reported: full.Reported, Leaderless: full.Leaderless,
			Record: full.Record, RecordUnknown: full.RecordUnknown, Stuck: full.Stuck, Expendable: full.Expendable, OnlyMaster: full.OnlyMaster}
		var needs []Need
		for {
			action := Decide(asked)
			if action.Verdict != Look {
				if action.Row != d.row {
					t.Errorf("%s: asked for %v and then took row %q", d.row, needs, action.Row)
				}
				break
			}
			if slices.Contains(needs, action.Need) {
				t.Fatalf("%s: %s asked for twice", d.row, action.Need)
			}
			needs = append(needs, action.Need)
			asked.Trace, asked.Quorum = or(action, NeedTrace, asked.Trace, full.Trace), or(action, NeedQuorum, asked.Quorum, full.Quorum)
			asked.Seat = or(action, NeedSeat, asked.Seat, full.Seat)
			asked.Overwritten = or(action, NeedOverwritten, asked.Overwritten, full.Overwritten)
			asked.Instances, asked.Backups = or(action, NeedInstances, asked.Instances, full.Instances), or(action, NeedBackups, asked.Backups, full.Backups)
		}
		if d.row == "running" && !full.Leaderless && len(needs) > 0 {
			t.Errorf("a member that runs well asks for %v", needs)
		}
	}
}

// or returns full if action needs this fact, and asked otherwise. A fact that the test case omits is treated as unknown.
func or[T any](action Action, need Need, asked, full *T) *T {
	switch {
	case action.Need != need:
		return asked
	case full == nil:
		return new(T)
	}
	return full
}
