package versions

import (
	"context"
	"slices"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/store"
)

// WayBack lets the masters return to the minor version of Kubernetes that wrote the data of a rollback.
type WayBack struct {
	Kubernetes string    `json:"kubernetes"`
	Backup     string    `json:"backup"`
	Until      time.Time `json:"until,omitzero"` // zero until that backup is restored
}

// wayBackFor is how long that lasts. Meanwhile the later version writes to the data again.
const wayBackFor = 24 * time.Hour

// KubernetesVersion returns the version of the oldest API server, which can read all the data, or "".
func (r Record) KubernetesVersion() string {
	oldest, _ := Kubernetes.fallback("", r.versions(ofKubernetes), nil) // it fails only without servers
	return oldest
}

// MinorsBehind returns by how many minor versions Kubernetes' version is behind the oldest API server's, or 0 if either is unknown.
func (r Record) MinorsBehind(kubernetes string) int {
	return -Kubernetes.minorsAhead(kubernetes, r.versions(ofKubernetes))
}

// PrepareWayBack records the version of the backup that a rollback is about to restore.
func PrepareWayBack(ctx context.Context, records store.Records, kubernetes, backup string) error {
	return change(ctx, records, func(r *Record) bool {
		r.WayBack = &WayBack{Kubernetes: kubernetes, Backup: backup}
		return true
	})
}

// SettleWayBack opens the way back if a rollback has restored its backup, and otherwise closes it.
func SettleWayBack(ctx context.Context, records store.Records, restored string) error {
	return change(ctx, records, func(r *Record) bool {
		switch {
		case r.WayBack == nil:
			return false
		case r.WayBack.Backup == restored:
			r.WayBack.Until = time.Now().UTC().Add(wayBackFor).Truncate(time.Second)
		default:
			r.WayBack = nil
		}
		return true
	})
}

// MayReturnTo reports whether the masters may go back to a version of Kubernetes that all of them have left.
func (r Record) MayReturnTo(kubernetes string) bool {
	isOpen := r.WayBack != nil && time.Now().Before(r.WayBack.Until)
	return isOpen && minor(r.WayBack.Kubernetes) == minor(kubernetes) && r.MinorsBehind(kubernetes) == 1
}

// closeUsedWayBack keeps the way back from outlasting the next upgrade.
func (r *Record) closeUsedWayBack() {
	isAhead := func(runs string) bool { return minor(runs) != minor(r.WayBack.Kubernetes) }
	if r.WayBack != nil && !slices.ContainsFunc(r.versions(ofKubernetes), isAhead) {
		r.ReadableFrom = config.MinorOf(r.WayBack.Kubernetes) // the later version has written to the restored data too
		r.WayBack = nil
	}
}
