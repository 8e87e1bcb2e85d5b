package etcd

import (
	"fmt"
	"slices"

	"rekindle/agent/etcd/datadir"
	"rekindle/agent/etcd/peers"
)

// A disk can come back in an earlier state: from a volume snapshot, an image of a master, or a copy of a running machine. Its data is
// sound and of the current generation. A member started from it serves stale data, and etcd counts its votes as if it had lost nothing.
//
// The leader knows exactly how far each member's log had advanced. Without a leader, the backups show what the cluster has written.

// behind reports whether this generation's backups are ahead of the local data. That can also be true of a member that was partitioned
// for a while. If the backups cannot be listed, it uses the value in the record.
func (s *assessment) behind() bool {
	if s.Found.Reach == 0 {
		return false
	}
	if s.backups().Unknown != nil {
		m := s.me()
		return m != nil && m.Position != nil && m.Position.Behind
	}
	return s.saved() > s.Found.Reach
}

// rescueReason explains why the cluster cannot continue with its members' data as it is.
func (s *assessment) rescueReason() string {
	if s.Record.RollingBack() {
		return "the cluster is being rolled back to backup " + s.Record.Rollback.Backup
	}
	if s.behind() {
		return fmt.Sprintf("this data is older than the backups: it ends at revision %d, and they at %d", s.Found.Reach, s.saved())
	}
	if !s.Record.lostQuorum(s.gone) {
		return "a majority of the voters is gone for good, or has older data than the backups"
	}
	return "a majority of the voters is gone for good"
}

// positionRecorded reports whether the position in the record matches the local data.
func (s *assessment) positionRecorded() bool {
	p, here := s.me().Position, s.Found.Position
	return p != nil && !p.Less(here) && !here.Less(*p) && p.Behind == s.behind()
}

// shrunk reports whether the local log ends before the position that its member recorded when it stopped for the rescue.
func (s *assessment) shrunk() bool {
	if !s.is(datadir.Sound) || s.Record.State != Rescuing || s.Found.Marker.Generation != s.Record.FormerGeneration {
		return false
	}
	m := find(s.Record.Former, func(m Member) bool { return m.Name == s.Found.Marker.Member })
	return m != nil && m.Position != nil && s.Found.Position.Less(*m.Position)
}

// saved returns the highest revision of the data's generation in the store, or 0 if there is none or it is unknown.
func (s *assessment) saved() (revision int64) {
	for _, e := range s.backups().Entries {
		if e.Generation == s.Found.Marker.Generation {
			revision = max(revision, e.Reaches())
		}
	}
	return revision
}

// hasLeaderProgress reports whether a leader returned its members' progress, so that the local data can be checked against it.
func (s *assessment) hasLeaderProgress() bool {
	return s.Found.ID != 0 && (s.hasOtherVoters() || !s.here()) && s.reachable() && len(s.Quorum.Members) > 0
}

// memberProgress returns the leader's view of the data's member, or nil if the leader has no member with that ID.
func (s *assessment) memberProgress() *peers.Progress {
	i := slices.IndexFunc(s.Quorum.Members, func(p peers.Progress) bool { return p.ID == s.Found.ID })
	if i < 0 {
		return nil
	}
	return &s.Quorum.Members[i]
}

// removedFromEtcd reports whether etcd has removed the data's member and would reject it.
func (s *assessment) removedFromEtcd() bool {
	return s.hasLeaderProgress() && s.memberProgress() == nil
}

// overtaken reports whether the member acknowledged entries that this data lacks. etcd would crash-loop with "tocommit is out of range".
func (s *assessment) overtaken() bool {
	return s.hasLeaderProgress() && s.memberProgress() != nil && s.memberProgress().Confirmed > s.Found.Position.Index
}

// copied reports whether the member is running elsewhere.
func (s *assessment) copied() bool {
	return s.hasLeaderProgress() && s.memberProgress() != nil && s.memberProgress().Follows
}
