package status

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"rekindle/agent/status/reasons"
	"rekindle/internal/human"
	"rekindle/internal/secret"
)

// deltaLagThreshold is how far the stored deltas may lag before a warning is raised. If intervalsMissed delta intervals are longer, they
// apply instead.
const deltaLagThreshold = time.Minute

// intervalsMissed is how many intervals may pass without a backup or delta before a warning is raised.
const intervalsMissed = 3

// updateEtcdWarnings replaces a cluster's warnings. There is at most one per reason, and it keeps its timestamp when its text changes.
func (s *Status) updateEtcdWarnings(e *Etcd) {
	prefix, now, unknown, unfenced := "etcd "+e.Cluster+": ", time.Now(), "", ""
	if e.Lineage != nil {
		unknown, unfenced = e.Lineage.Unknown, e.Lineage.Unfenced
	}
	for _, w := range []struct {
		reason reasons.Reason
		text   string // empty clears the warning
	}{
		{reasons.EtcdRecordGone, human.When(e.Row == rowGone, e.Why)},
		{reasons.EtcdRecordUnknown, unknown},
		{reasons.EtcdNoBackup, cmp.Or(e.noBackup(now), e.notRestorable())},
		{reasons.EtcdBackupFailing, e.backupFailing(now)},
		{reasons.EtcdDeltaLag, e.deltaLags(now)},
		{reasons.EtcdDrillFailed, e.drillFailed()},
		{reasons.EtcdMembersDiffer, human.When(e.Differs(), e.Equal)},
		{reasons.EtcdAlarm, strings.Join(e.Alarms, "; ")},
		{reasons.EtcdDataSetAside, e.setAside()},
		{reasons.EtcdRecordSuspect, human.When(e.Row == rowCopy || e.Row == rowOlder, human.Join(": ", e.Why, e.Hint))},
		{reasons.EtcdOldStoreUnfenced, human.When(unfenced != "", "masters could still run on "+unfenced)},
		{reasons.EtcdNoRoomToRescue, e.NoRoom},
		{reasons.EtcdHistoryFailing, e.HistoryFailed},
		{reasons.EtcdBackupsLocked, human.When(e.Backup != nil && e.Backup.Locked, "expired backups or deltas cannot be deleted yet")},
	} {
		s.updateWarning(w.reason, prefix, "", secret.Mask(w.text))
	}
}

// noBackup returns the warning for a missing backup, or "". Like the next three checks, it applies only on the leader's node.
func (e *Etcd) noBackup(now time.Time) string {
	b := e.Backup
	switch {
	case !e.Leads || b == nil || b.ID != "":
		return ""
	case b.Failed != "":
		return "no backup of this generation is known: " + b.Failed
	case b.Interval > 0 && now.Sub(e.Led) > intervalsMissed*b.interval():
		return "no backup of this generation is known, and none was finished since " + human.Time(e.Led)
	}
	return ""
}

// notRestorable returns why the store cannot restore the generation, or "". It applies on every member's node.
func (e *Etcd) notRestorable() string {
	switch e.Restorable {
	case RestorableYes, RestorableDisabled, RestorableUnknown:
		return ""
	}
	return e.Restorable
}

func (e *Etcd) backupFailing(now time.Time) string {
	b := e.Backup
	if !e.Leads || b == nil || b.ID == "" || now.Sub(b.Taken) <= intervalsMissed*b.interval() {
		return ""
	}
	text := "the newest backup is from " + human.Time(b.Taken)
	switch {
	case b.Failed != "":
		return text + ": " + b.Failed
	case b.Interval > 0 && now.Sub(e.Led) > intervalsMissed*b.interval(): // a new leader may be about to take one
		return text + ", and none was finished since"
	}
	return ""
}

func (e *Etcd) deltaLags(now time.Time) string {
	if e.runsWithoutTerm() && now.Sub(e.Decided) > deltaLagThreshold {
		return "this master stores no writes, because it cannot read the lineage: " + e.Lineage.Unknown
	}

	d := e.Delta
	if !e.Leads || d == nil {
		return ""
	}
	limit, stored := max(deltaLagThreshold, intervalsMissed*d.interval()), e.StoredUntil()
	if stored.IsZero() || now.Sub(stored) <= limit || now.Sub(e.Led) <= limit { // a new leader first has to find out how far its predecessor got
		return ""
	}
	text := "what was written after " + human.Time(stored) + " is stored nowhere else"
	if d.Failed != "" {
		text += ": " + d.Failed
	}
	return text
}

// runsWithoutTerm reports whether etcd runs here, the store keeps this agent from maintaining it, and no other member is known.
func (e *Etcd) runsWithoutTerm() bool {
	isUnread := e.Lineage != nil && e.Lineage.Unknown != ""
	return isUnread && !e.Leads && e.Data == "busy" && len(e.Members) <= 1
}

func (e *Etcd) drillFailed() string {
	if !e.Leads || e.Drill == nil || e.Drill.Failed == "" {
		return ""
	}
	return fmt.Sprintf("backup %s could not be restored: %s", e.Drill.Backup, e.Drill.Failed)
}

func (e *Etcd) setAside() string {
	const shown = 3
	var texts []string
	for _, a := range e.Aside[max(0, len(e.Aside)-shown):] {
		texts = append(texts, a.Path+human.When(a.Why != "", " ("+a.Why+")"))
	}
	if more := len(e.Aside) - shown; more > 0 {
		texts = append(texts, fmt.Sprintf("and %d older", more))
	}
	return strings.Join(texts, "; ")
}

func (b *EtcdBackup) interval() time.Duration { return inSeconds(b.Interval) }
func (d *EtcdDelta) interval() time.Duration  { return inSeconds(d.Interval) }

func inSeconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
