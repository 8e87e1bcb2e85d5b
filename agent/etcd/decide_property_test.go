package etcd

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/etcd/peers"
)

// draw returns random facts, some of which may not have been gathered yet.
func draw(r *rand.Rand) Facts {
	f := Facts{Self: "i-a", Reported: r.IntN(8) == 0, Leaderless: r.IntN(4) == 0, Stuck: r.IntN(8) == 0}
	f.Found.State = pick(r, datadir.Empty, datadir.Sound, datadir.Torn, datadir.Busy)
	if r.IntN(5) > 0 {
		f.Found.Marker = &datadir.Marker{
			UID: pick(r, "u", "u", "u", "v"), Generation: 1 + r.IntN(3), Member: pick(r, "a", "b", "c"),
			Instance: pick(r, "i-a", "i-b"), Fresh: r.IntN(4) == 0,
		}
		f.Found.Position = datadir.Position{Term: uint64(1 + r.IntN(2)), Index: uint64(r.IntN(3))}
		f.Found.ID, f.Found.Reach = uint64(r.IntN(3)), int64(r.IntN(3))
	}
	switch r.IntN(6) {
	case 0:
		f.RecordUnknown = errDown
	case 1:
	default:
		f.Record = drawRecord(r)
	}
	if r.IntN(5) > 0 {
		f.Trace = pick(r, &Trace{}, &Trace{}, &Trace{Found: true}, &Trace{Found: true, Awaited: true})
		if r.IntN(4) == 0 {
			f.Trace = &Trace{Unknown: errDown}
		}
	}
	if r.IntN(5) > 0 {
		f.Quorum = &Quorum{Reachable: r.IntN(3) == 0}
		for id := range r.IntN(3) {
			f.Quorum.Members = append(f.Quorum.Members, peers.Progress{ID: uint64(id + 1), Confirmed: uint64(r.IntN(4)), Follows: r.IntN(2) == 0})
		}
	}
	if r.IntN(5) > 0 {
		f.Instances = gone()
		for _, id := range []string{"i-b", "i-c", "i-d", "i-e"} {
			f.Instances.Gone[id] = r.IntN(2) == 0
			f.Instances.Stopped[id] = r.IntN(4) == 0
		}
		if r.IntN(6) == 0 {
			f.Instances = &Instances{Unknown: errDown}
		}
	}
	if r.IntN(5) > 0 {
		f.Backups = pick(r, some, none, reaching(1+r.IntN(3), int64(1+r.IntN(3))), &Backups{Unknown: errDown})
	}
	f.Store, f.Seat = "here", pick(r, nil, new(Seat), &Seat{Member: new(peers.Member)})
	if r.IntN(20) == 0 {
		f.Successor = &Successor{Store: pick(r, "here", "there"), UID: pick(r, "u", "v"), Generation: pick(r, 2, 1002)}
	}
	if r.IntN(5) > 0 {
		f.Overwritten = pick(r, new(Overwritten), &Overwritten{Unknown: errDown}, &Overwritten{Record: drawRecord(r)})
		if last := f.Overwritten.Record; last != nil {
			last.Origin = pick(r, nil, &Origin{Store: "there"})
		}
	}
	return f
}

func drawRecord(r *rand.Rand) *Lineage {
	l := cluster(1 + r.IntN(3))
	for _, name := range []string{"a", "b", "c", "d", "e"}[:1+r.IntN(5)] {
		m := Member{Name: name, Instance: pick(r, "i-"+name, "i-"+name, "i-a", "i-d"), PeerURL: name, Learner: r.IntN(4) == 0}
		if r.IntN(5) == 0 {
			m.Lost = "disk"
		}
		if r.IntN(3) == 0 {
			m.Position = at(uint64(1+r.IntN(2)), uint64(r.IntN(3)))
		}
		l.Members = append(l.Members, m)
	}
	l.State = pick(r, Running, Running, Running, Creating, Restoring, Rescuing)
	l.Holder.Instance = pick(r, "i-a", "i-b", "i-d")
	if l.State != Running {
		if l.State == Rescuing {
			l.Former, l.FormerGeneration = l.Members, l.Generation
			l.Generation++
		}
		l.Members = l.Members[:1]
	}
	if r.IntN(8) == 0 {
		l.Rollback = &Rollback{Backup: "1/x-5", Generation: l.Generation - r.IntN(2)}
	}
	if r.IntN(3) == 0 {
		l.Change = &Change{Kind: pick(r, Add, Remove, Promote), Member: pick(r, "a", "b", "c"), Instance: pick(r, "i-a", "i-b", "i-d")}
		if l.Change.Kind == Remove && r.IntN(4) == 0 {
			l.Change.Also = []string{pick(r, "a", "b", "c", "d")}
		}
	}
	if r.IntN(20) == 0 {
		l.Move = pick(r, Importing, Imported, Returned)
	}
	l.Store = pick(r, "", "here", "here", "here", "here", "here", "here", "there")
	if r.IntN(20) == 0 {
		return l.Fenced(pick(r, "here", "there"))
	}
	return l
}

func pick[T any](r *rand.Rand, of ...T) T { return of[r.IntN(len(of))] }

// No facts lead to a decision that could fork the cluster or restart it empty. The test restates the rules independently of the decision
// table and its helpers.
func TestDecideNeverForks(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	seen := map[string]int{}
	for range 400_000 {
		f := draw(r)
		action := Decide(f)
		seen[action.Row]++
		if err := harm(f, action); err != nil {
			t.Fatalf("%v\nrow %q, verdict %q, facts %s", err, action.Row, action.Verdict, text(f))
		}

		f.Expendable, f.OnlyMaster = true, r.IntN(2) == 0
		ofEvents := Decide(f)
		seen[ofEvents.Row]++
		if err := harmToEvents(f, action, ofEvents); err != nil {
			t.Fatalf("%v\nrow %q, verdict %q, facts %s", err, ofEvents.Row, ofEvents.Verdict, text(f))
		}
	}
	for _, rule := range decisionTable {
		if seen[rule.Name] == 0 {
			t.Errorf("row %q was never drawn", rule.Name)
		}
	}
}

// harmToEvents allows events another decision only where main would stop, and nothing of them runs or is unknown.
func harmToEvents(f Facts, ofMain, action Action) error {
	switch {
	case action.Row == ofMain.Row, action.Verdict == Look:
		return nil
	case ofMain.Verdict != Stop:
		return fmt.Errorf("main takes the row %q", ofMain.Row)
	case f.RecordUnknown != nil, f.Found.State == datadir.Busy:
		return errors.New("events are given up although they may be there")
	case f.Record == nil && !f.OnlyMaster:
		return errors.New("events are created beside other masters")
	}
	return nil
}

func harm(f Facts, action Action) error {
	if settled, err := harmAfterFailover(f, action); settled {
		return err
	}
	if err := harmToStores(f, action); err != nil || action.Row == "run on copy" {
		return err
	}
	closed := f.Record != nil && (f.Record.Move == Importing || f.Record.Move == Returned)
	if closed && slices.Contains([]Verdict{Begin, TakeOver, Restore, Join}, action.Verdict) {
		return fmt.Errorf("starts a member while the move is %s", f.Record.Move)
	}
	marker := f.Found.Marker
	switch action.Verdict {
	case Look:
		if action.Need == "" {
			return fmt.Errorf("looks for nothing")
		}
	case Create:
		if f.Record != nil || f.RecordUnknown != nil || f.Found.State != datadir.Empty || marker != nil || f.Trace == nil || f.Trace.Found || f.Trace.Unknown != nil {
			return fmt.Errorf("creates although something speaks against it")
		}
	case Begin, TakeOver:
		if f.Record == nil || f.Record.State != Creating || f.Found.State != datadir.Empty {
			return fmt.Errorf("begins a cluster that may have lived")
		}
	case Start:
		return harmfulStart(f)
	case Restore:
		if f.Record == nil || f.Found.State != datadir.Empty {
			return fmt.Errorf("restores over data, or without a record")
		}
		if f.Record.State == Running && possible(f, f.Record, dead) {
			return fmt.Errorf("restores although a quorum could form")
		}
		for _, m := range f.Record.Members {
			if f.Record.State == Running && mayVote(f.Record, m) && !dead(f, m) {
				return fmt.Errorf("restores although the voter %s may live", m.Name)
			}
		}
	case Rescue:
		stopped := func(f Facts, m Member) bool { return m.Position != nil || dead(f, m) }
		if f.Record.State == Running && (possible(f, f.Record, stopped) || f.Found.State != datadir.Sound) {
			return fmt.Errorf("rescues although a quorum could form without those that said how far their logs go, or from nothing")
		}
	case Halt:
		if f.Found.State != datadir.Busy {
			return fmt.Errorf("halts what does not run")
		}
	case Claim, Position, SetAside:
		if f.Found.State == datadir.Busy || f.Found.State == datadir.Empty {
			return fmt.Errorf("%s of data that is not there, or that etcd runs on", action.Verdict)
		}
	}
	if f.RecordUnknown != nil && action.Verdict != Start && action.Verdict != Wait {
		return fmt.Errorf("acts although the record is unknown")
	}
	return nil
}

// harmAfterFailover checks what a node does with a successor and with an overwritten record. settled says that no other rule applies.
func harmAfterFailover(f Facts, action Action) (settled bool, err error) {
	if action.Verdict == PutBack {
		last := f.Overwritten.Record
		own := f.Record.Store != "there" && f.Record.MovedTo == ""
		lives := last.Store == "here" && last.MovedTo == ""
		if own || !lives || last.Generation < f.Record.Generation {
			err = fmt.Errorf("puts back %+v", last)
		}
		return true, err
	}

	next, marker := f.Successor, f.Found.Marker
	if next == nil || marker == nil || next.Store == "here" {
		return false, nil
	}
	recordIsOlder := f.Record == nil || f.Record.UID == next.UID && f.Record.Generation < next.Generation
	replaced := marker.UID == next.UID && marker.Generation < next.Generation && recordIsOlder
	if action.Verdict != Halt && (action.Verdict != Stop || f.Found.State == datadir.Busy) {
		err = fmt.Errorf("goes on beside its successor")
	}
	return replaced, err
}

// harmToStores checks what a node does with a record that is another store's, or older than the backups.
func harmToStores(f Facts, action Action) error {
	if f.Record == nil || slices.Contains([]Verdict{Look, Wait, Stop, Halt}, action.Verdict) {
		return nil
	}
	busy := f.Found.State == datadir.Busy
	ownData := action.Verdict == Start && (busy || f.Found.State == datadir.Sound && f.Found.Marker.Instance == f.Self && !f.Reported)
	copied := f.Record.Store == "there" || f.Record.MovedTo != ""
	switch {
	case f.Record.MovedTo == "there":
		return fmt.Errorf("goes on after a failover")
	case copied && !ownData && action.Verdict != Relist: // which swap refuses
		return fmt.Errorf("acts on a copy of the store")
	case !copied && !busy && (f.Backups == nil || len(f.Backups.Entries) > 0 && f.Backups.Entries[0].Generation > f.Record.Generation):
		return fmt.Errorf("acts on a record that may be older than the backups")
	}
	return nil
}

func harmfulStart(f Facts) error {
	marker := f.Found.Marker
	switch {
	case marker == nil || f.Found.State == datadir.Empty || f.Found.State == datadir.Torn:
		return fmt.Errorf("starts what is not there, torn or unmarked")
	case f.RecordUnknown != nil && (marker.Instance != f.Self || f.Reported):
		return fmt.Errorf("starts, without the record, data that came from elsewhere or was said to be lost")
	case f.Record == nil || f.Found.State == datadir.Busy && marker.Generation > f.Record.Generation:
		return nil // a running member keeps running
	case marker.UID != f.Record.UID || marker.Generation != f.Record.Generation:
		return fmt.Errorf("starts data of another generation")
	}
	if f.Record.State == Running && f.Record.Rollback != nil && f.Record.Rollback.Generation == f.Record.Generation {
		return fmt.Errorf("starts although the cluster is taken back")
	}
	if f.Found.State == datadir.Sound && f.Record.State == Running && outdated(f) {
		return fmt.Errorf("starts an older copy of the data")
	}
	for _, m := range f.Record.Members {
		if m.Name == marker.Member {
			if m.Instance != f.Self || m.Lost != "" || f.Found.State == datadir.Sound && m.Position != nil && f.Record.State == Running {
				return fmt.Errorf("starts a member that is elsewhere, lost, or has said how far its log goes")
			}
			return nil
		}
	}
	return fmt.Errorf("starts data of a member that is listed no longer")
}

// outdated reports whether the local data is known to lack entries that its member once had. The evidence comes from the leader, or from
// the store if there is no leader.
func outdated(f Facts) bool {
	voters := 0
	for _, m := range f.Record.Members {
		if mayVote(f.Record, m) && m.Name != f.Found.Marker.Member {
			voters++
		}
	}
	if voters > 0 && f.Quorum != nil && f.Quorum.Reachable {
		return f.Found.ID != 0 && slices.ContainsFunc(f.Quorum.Members, func(p peers.Progress) bool {
			return p.ID == f.Found.ID && p.Confirmed > f.Found.Position.Index
		})
	}
	return f.Found.Reach > 0 && f.Backups != nil && slices.ContainsFunc(f.Backups.Entries, func(e backup.Entry) bool {
		return e.Generation == f.Found.Marker.Generation && e.Reaches() > f.Found.Reach
	})
}

func dead(f Facts, m Member) bool {
	if m.Instance == f.Self {
		return m.Lost != "" || f.Found.State == datadir.Empty || f.Found.State == datadir.Torn
	}
	return m.Lost != "" || f.Instances != nil && f.Instances.Gone[m.Instance]
}

func mayVote(l *Lineage, m Member) bool {
	return !m.Learner || l.Change != nil && l.Change.Kind == Promote && targeted(l, m)
}

func targeted(l *Lineage, m Member) bool {
	return l.Change != nil && (l.Change.Member == m.Name || slices.Contains(l.Change.Also, m.Name))
}

// possible reports whether any voter set that etcd might have has a majority that is not out. The sets are all potential voters and,
// during a membership change, those voters without its targets.
func possible(f Facts, l *Lineage, out func(Facts, Member) bool) bool {
	for _, without := range []bool{false, true} {
		voters, alive := 0, 0
		for _, m := range l.Members {
			if !mayVote(l, m) || without && l.Change.Kind != Add && targeted(l, m) {
				continue
			}
			voters++
			if !out(f, m) {
				alive++
			}
		}
		if alive*2 > voters {
			return true
		}
		if l.Change == nil {
			break
		}
	}
	return false
}

func text(f Facts) string {
	return fmt.Sprintf("found %+v marker %+v\nrecord %+v change %+v unknown %v\ntrace %+v quorum %+v instances %+v backups %+v",
		f.Found, f.Found.Marker, f.Record, changeOf(f.Record), f.RecordUnknown, f.Trace, f.Quorum, f.Instances, f.Backups)
}

func changeOf(l *Lineage) *Change {
	if l == nil {
		return nil
	}
	return l.Change
}
