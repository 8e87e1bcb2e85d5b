package etcd

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"rekindle/agent/etcd/datadir"
	"rekindle/agent/etcd/peers"
	"rekindle/internal/human"
)

// assessment derives conclusions from Facts. A method that needs a fact that has not been gathered sets missing, and its result must
// then be ignored.
type assessment struct {
	Facts
	missing Need
}

func (s *assessment) is(state datadir.State) bool { return s.Found.State == state }
func (s *assessment) empty() bool                 { return s.is(datadir.Empty) }
func (s *assessment) sound() bool                 { return s.is(datadir.Sound) }
func (s *assessment) torn() bool                  { return s.is(datadir.Torn) }
func (s *assessment) busy() bool                  { return s.is(datadir.Busy) }
func (s *assessment) marked() bool                { return s.Found.Marker != nil }

// These compare the data's marker with the record.
func (s *assessment) foreign() bool { return s.Found.Marker.UID != s.Record.UID }
func (s *assessment) older() bool   { return s.Found.Marker.Generation < s.Record.Generation }
func (s *assessment) newer() bool   { return s.Found.Marker.Generation > s.Record.Generation }

// ranHere reports whether the data is intact, and last ran on this instance.
func (s *assessment) ranHere() bool {
	return (s.sound() || s.busy()) && s.marked() && s.Found.Marker.Instance == s.Self
}

// superseded reports whether the record no longer lists the data's member on this instance.
func (s *assessment) superseded() bool { return s.older() || !s.here() || s.me().Lost != "" }

// expectedHere reports whether the record counts on a member with data on this instance.
func (s *assessment) expectedHere() bool {
	m := s.Record.on(s.Self)
	return m != nil && m.Lost == "" && !s.adding()
}

// hasReported reports whether this node has recorded its log position, or has reported its data as lost.
func (s *assessment) hasReported() bool { return s.me().Position != nil || s.Reported }

// awaitsRescueHere reports whether the quorum is lost for good, and this member is one of those that can rescue the cluster now.
func (s *assessment) awaitsRescueHere() bool {
	lost := s.hasOtherVoters() && !s.reachable() && s.quorumLost()
	return lost && s.mayRescue() && len(s.awaited()) == 0
}

// rescueUnfinished reports whether the data still has to become the new generation, and can.
func (s *assessment) rescueUnfinished() bool {
	givenUp := s.sound() && s.Reported
	return !s.current() && !s.torn() && !givenUp
}

// otherRescues reports whether the rescue's holder, or another survivor, may still finish it.
func (s *assessment) otherRescues() bool {
	return !s.mayTakeOverRescue() || !s.holderGone() || s.anyLeft(s.Record.Former)
}

// holds reports whether this instance started the operation in progress and has not given it up.
func (s *assessment) holds() bool {
	m := s.Record.on(s.Self)
	return s.Record.Holder.Instance == s.Self && m != nil && m.Lost == ""
}

// me returns the record entry of the member that the local data belongs to, or nil.
func (s *assessment) me() *Member { return s.Record.Named(s.Found.Marker.Member) }

// here reports whether the record places the data's member on this instance.
func (s *assessment) here() bool { return s.me() != nil && s.me().Instance == s.Self }

// current reports whether the data is intact and belongs to the record's generation.
func (s *assessment) current() bool {
	return (s.sound() || s.busy()) && s.marked() && s.Found.Marker.UID == s.Record.UID && !s.older()
}

// fresh reports whether this node started the generation and has no data for it yet.
func (s *assessment) fresh() bool {
	m := s.Found.Marker
	return s.empty() && m != nil && m.Fresh && m.UID == s.Record.UID && m.Generation == s.Record.Generation
}

// adding reports whether this instance is being added as a member and has not had data yet.
func (s *assessment) adding() bool {
	m, c := s.Record.on(s.Self), s.Record.Change
	return m != nil && c != nil && c.Kind == Add && c.Instance == s.Self && c.Member == m.Name && m.Lost == "" && m.Position == nil
}

// mayRescue reports whether the data's member is eligible to rescue the cluster.
func (s *assessment) mayRescue() bool {
	return find(s.Record.rescuers(s.gone), func(m Member) bool { return m.Name == s.Found.Marker.Member }) != nil
}

// removed reports whether the data's member has been removed (a newer member may have the same name), or was gone and is being removed.
// A removal request cannot be withdrawn once it is sent.
func (s *assessment) removed() bool {
	m := s.me()
	if m == nil {
		return true
	}

	replaced := m.ID != "" && s.Found.ID != 0 && m.ID != strconv.FormatUint(s.Found.ID, 16)
	wasGone := m.Lost != "" || m.Instance != s.Self
	return replaced || wasGone && s.Record.Change.removes(m.Name)
}

// canFormQuorum reports whether the cluster has a quorum or, as far as is known, can form one with this data. It must not during a
// rollback.
func (s *assessment) canFormQuorum() bool {
	if s.Record.RollingBack() {
		return false
	}
	if s.hasOtherVoters() && s.reachable() {
		return true
	}
	return !s.behind() && (!s.hasOtherVoters() || !s.quorumLost())
}

// hasOtherVoters reports whether there are voters besides the data's member.
func (s *assessment) hasOtherVoters() bool {
	return find(s.Record.voters(), func(m Member) bool { return m.Name != s.Found.Marker.Member }) != nil
}

// survivor returns the entry in Record.Former for the local data, if the data is sound and belongs to the generation that another
// instance is rescuing. Otherwise it returns nil.
func (s *assessment) survivor() *Member {
	if !s.sound() || s.Record.State != Rescuing || s.holds() || s.Found.Marker.Generation != s.Record.FormerGeneration {
		return nil
	}
	return find(s.Record.Former, func(m Member) bool { return m.Name == s.Found.Marker.Member && m.Lost == "" })
}

// mayTakeOverRescue reports whether this node is eligible to take over the rescue.
func (s *assessment) mayTakeOverRescue() bool {
	m := s.survivor()
	return m != nil && (m.Instance == s.Self || s.vacated(*m))
}

// rescuer reports whether the rescue started from this data, which has since moved to this instance or reappeared after being reported
// lost.
func (s *assessment) rescuer() bool {
	if !s.sound() || s.Record.State != Rescuing || s.Found.Marker.Generation != s.Record.FormerGeneration || s.me() == nil {
		return false
	}
	if s.here() {
		return s.me().Lost != "" || s.Reported
	}
	return s.vacated(*s.me())
}

// formerHere returns this instance's entry among the members that may take over a rescue, or nil.
func (s *assessment) formerHere() *Member {
	return find(s.Record.Former, func(m Member) bool { return m.Instance == s.Self && m.Lost == "" })
}

// gone reports whether a member's data is permanently lost to the cluster.
func (s *assessment) gone(m Member) bool {
	if m.Lost != "" {
		return true
	}
	if m.Instance == s.Self { // no need to query EC2
		return s.empty() || s.torn()
	}
	return s.instanceGone(m.Instance)
}

func (s *assessment) instanceGone(instance string) bool {
	if s.Instances == nil {
		s.missing = NeedInstances
		return false
	}
	return s.Instances.Gone[instance]
}

// vacated reports whether the member's recorded instance no longer runs it.
func (s *assessment) vacated(m Member) bool {
	if m.Lost != "" || s.instanceGone(m.Instance) {
		return true
	}
	return s.Instances != nil && s.Instances.Stopped[m.Instance]
}

func (s *assessment) holderGone() bool {
	if s.Record.Holder.Instance == s.Self {
		return true // holds() was false, so the data is not here
	}
	m := s.Record.on(s.Record.Holder.Instance)
	return m != nil && m.Lost != "" || s.instanceGone(s.Record.Holder.Instance)
}

// quorumLost reports whether the members that can still run are too few for a majority.
func (s *assessment) quorumLost() bool {
	return s.Record.lostQuorum(func(m Member) bool {
		return s.gone(m) || m.Position != nil && m.Position.Behind && m.Name != s.Found.Marker.Member
	})
}

// awaited returns the members whose volumes may still be attached to other instances, provided that a volume of this cluster has moved
// before. Those volumes may hold writes that no other member has.
func (s *assessment) awaited() (names []string) {
	if find(s.Record.Members, func(m Member) bool { return m.Name != m.Instance }) == nil {
		return nil
	}
	for _, m := range s.Record.Members {
		if m.Lost == "" && m.Instance != s.Self && s.instanceGone(m.Instance) && s.Instances.Recent[m.Instance] {
			names = append(names, m.Name)
		}
	}
	return names
}

func (s *assessment) anyLeft(members []Member) bool {
	for _, m := range members {
		if !s.gone(m) {
			return true
		}
	}
	return false
}

// best reports whether all remaining members have recorded their log positions and none is ahead of this one. In a tie, the first
// compare-and-swap wins.
func (s *assessment) best(members []Member) bool {
	own := find(members, func(m Member) bool { return m.Name == s.Found.Marker.Member })
	if own == nil || own.Position == nil || own.Lost != "" {
		return false
	}
	for _, m := range members {
		if m.Name == own.Name || s.gone(m) {
			continue
		}
		if m.Position == nil || own.Position.Less(*m.Position) {
			return false
		}
	}
	return true
}

// survivors describes the remaining members that may rescue the cluster, with their log positions.
func (s *assessment) survivors() string {
	var all []string
	for _, m := range s.Record.rescuers(s.gone) {
		if s.gone(m) {
			continue
		}
		what := "has not reported its log position"
		if m.IsForeign() {
			what = "belongs to the old masters, and counts until `rekindle etcd recover --lost` names it"
		}
		if m.Position != nil {
			what = fmt.Sprintf("at term %d, index %d", m.Position.Term, m.Position.Index)
		}
		if s.Instances != nil && s.Instances.Missing[m.Instance] > 0 {
			left := (missingFor - s.Instances.Missing[m.Instance] + time.Minute - 1) / time.Minute
			what = fmt.Sprintf("is unknown to EC2, and counts as gone within %d min", left)
		}
		all = append(all, m.Name+human.When(!m.IsForeign(), " on "+m.Instance)+" "+what)
	}
	if s.Instances != nil && s.Instances.Unknown != nil {
		all = append(all, fmt.Sprintf("the instance states cannot be read from EC2 (%v)", s.Instances.Unknown))
	}
	return strings.Join(all, ", ")
}

func (s *assessment) mismatch() string {
	m, r := s.Found.Marker, s.Record
	text := fmt.Sprintf("own data is of lineage %s generation %d, member %s; the cluster's is %s generation %d", m.UID, m.Generation, m.Member, r.UID, r.Generation)
	if listed := r.Named(m.Member); listed != nil && listed.Instance != s.Self {
		text += ", and " + m.Member + " is on " + listed.Instance
	}
	return text
}

func (s *assessment) reachable() bool {
	if s.Quorum == nil {
		s.missing = NeedQuorum
		return false
	}
	return s.Quorum.Reachable
}

// noQuorumReason returns why the quorum check failed.
func (s *assessment) noQuorumReason() string {
	if s.Quorum == nil || s.Quorum.Why == "" {
		return "no member was queried"
	}
	return s.Quorum.Why
}

func (s *assessment) trace() Trace {
	if s.Trace == nil {
		s.missing = NeedTrace
		return Trace{}
	}
	return *s.Trace
}

func (s *assessment) backups() Backups {
	if s.Backups == nil {
		s.missing = NeedBackups
		return Backups{}
	}
	return *s.Backups
}

func (s *assessment) seat() *peers.Member {
	if s.Seat == nil {
		s.missing = NeedSeat
		return nil
	}
	return s.Seat.Member
}
