package backup

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"rekindle/agent/store"
	"rekindle/internal/human"
)

// Reason says why a backup was taken outside the schedule. Retention keeps such a backup as long as the hourly ones.
//
// The reason is in the name of an object beside the manifest, where a listing shows it, and where stored backups have it.
// No reason may contain deltasLetter. The object has two lines: the reason, and the version of Kubernetes.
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
	text := fmt.Appendf(nil, "%s\n%s\n", t.Reason, t.Kubernetes) // a listing ignores empty objects
	if err := t.writeOnce(ctx, entry.reasonKey(), text); err != nil {
		return fmt.Errorf("%s is complete, but its reason is not recorded: %w", entry.ID, err)
	}
	entry.Stored += int64(len(text))
	return nil
}

// ReadKubernetes returns the version of Kubernetes that a backup with a reason has recorded, or "".
func ReadKubernetes(ctx context.Context, records store.Records, e Entry) (string, error) {
	if e.Reason == "" {
		return "", nil
	}

	text, _, err := records.Get(ctx, e.reasonKey())
	if words := strings.Fields(string(text)); len(words) > 1 {
		return human.OneLine(words[1]), err
	}
	return "", err
}

// KubernetesAt returns the version of Kubernetes that ran at a backup's revision, or "". It asks the generation's next backup with a
// reason, because a roll-out takes one before it changes the version. If that one is missing, the result may be a later version.
func KubernetesAt(ctx context.Context, records store.Records, all []Entry, at Entry) (string, error) {
	for _, e := range slices.Concat([]Entry{at}, all) {
		if e.Generation != at.Generation || e.Revision < at.Revision {
			continue
		}
		if kubernetes, err := ReadKubernetes(ctx, records, e); err != nil || kubernetes != "" {
			return kubernetes, err
		}
	}
	return "", nil
}
