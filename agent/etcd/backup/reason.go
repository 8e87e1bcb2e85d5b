package backup

import (
	"context"
	"fmt"
	"strings"
)

// Reason says why a backup was taken outside the schedule. Retention keeps such a backup as long as the hourly ones.
//
// Released agents reject unknown fields in a manifest, so the reason is in the name of an object beside it, where a listing shows it
// too. No reason may contain deltasLetter.
type Reason string

// The reasons.
const (
	NewVersion  Reason = "new-version"   // before another version of Kubernetes or etcd runs
	NewSettings Reason = "new-settings"  // to prove a change of etcd.backup
	Rollback    Reason = "rollback"      // the state that a rollback leaves
	PointInTime Reason = "point-in-time" // made from the history, for --at
	Manual      Reason = "manual"        // rekindle etcd snapshot
)

const reasonPrefix = "reason-"

func (e Entry) reasonKey() string { return e.Key(reasonPrefix + string(e.Reason)) }

// parseReason returns the reason in an object's name, or "". It accepts those of later releases.
func parseReason(name string) Reason {
	reason, ok := strings.CutPrefix(name, reasonPrefix)
	if !ok || strings.Trim(reason, "abcefghijklmnopqrstuvwxyz-") != "" {
		return ""
	}
	return Reason(reason)
}

// writeReason records why a complete backup was taken, if it has a reason.
func (t *Taker) writeReason(ctx context.Context, entry *Entry) error {
	if t.Reason == "" {
		return nil
	}

	entry.Reason = t.Reason
	text := []byte(t.Reason + "\n") // a listing ignores empty objects
	if err := t.writeOnce(ctx, entry.reasonKey(), text); err != nil {
		return fmt.Errorf("%s is complete, but its reason is not recorded: %w", entry.ID, err)
	}
	entry.Stored += int64(len(text))
	return nil
}
