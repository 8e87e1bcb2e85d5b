// Package proof decides whether a master's disk may be destroyed. Every package that has a master terminated asks here first.
//
// A disk may go only if the store is known to have what the disk holds. The absence of warnings does not show that, because an agent that
// has not begun its backups does not warn about them. So the package compares two times: etcd's last write to its log, and the time up to
// which a delta shows that the store is complete.
//
//	the caller                   with the status of      and the log's time from
//	the only master (repair)     its own agent           its disk
//	its next boot (guard)        its last agent          its disk
//	another master (repair)      its last bulletin       none: the other members of etcd have its writes
//	its successor (condemned)    its last bulletin       that bulletin, if it has etcd's only member
package proof

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"rekindle/agent/health/bulletin"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
)

// Unstored is how much of etcd's last writes may be lost when the only master is terminated. It has to outlast a round of checks and a
// delta.
const Unstored = time.Minute

// Log describes the write-ahead log of a cluster's only etcd member.
type Log struct {
	Written time.Time // the member wrote nothing after this time
	Covers  time.Time // the writes up to this time may go with the disk; zero if nothing is proved
}

// MayGo returns nil if a master's disk may be destroyed. Otherwise the error says what would be lost, and what to do. The error's text is
// stable while its cause lasts. warnings come from that master's agent.
func MayGo(warnings []status.Warning, logs ...Log) error {
	for _, w := range warnings {
		isOfEvents := strings.HasPrefix(w.Message, "etcd events: ") // the cluster can do without its events
		switch {
		case w.Reason == reasons.AuditLogNotUploaded:
			return fmt.Errorf("the store lacks audit records (%s); save the audit log before you terminate the instance", w.Reason)
		case w.Reason == reasons.EtcdDataSetAside && !isOfEvents:
			return fmt.Errorf("its disk has etcd data that was set aside (%s); delete that data if the cluster does not need it, "+
				"or terminate the instance yourself", w.Reason)
		}
	}

	for _, log := range logs {
		if log.Written.After(log.Covers) {
			return errors.New("the store may lack writes of etcd; save /var/lib/etcd before you terminate the instance")
		}
	}
	return nil
}

// Reported is MayGo for another master, from that master's last bulletin. alone says that the master has etcd's only member.
func Reported(b bulletin.Bulletin, alone bool) error {
	if b.Status == nil || alone && len(b.Status.Etcd) == 0 {
		return errors.New("no report says what its disk holds; save /var/lib/etcd before you terminate the instance")
	}
	if !alone {
		return MayGo(b.Status.Warnings)
	}

	var logs []Log
	for _, e := range b.Status.Etcd {
		logs = append(logs, Log{Written: b.Written, Covers: Covers(e)})
	}
	return MayGo(b.Status.Warnings, logs...)
}

// Covers returns the Log.Covers that a member's status proves.
func Covers(e status.Etcd) time.Time {
	if e.Delta == nil || e.Delta.Proved.IsZero() {
		return time.Time{}
	}
	return e.Delta.Proved.Add(Unstored)
}
