package status

import (
	"slices"

	"rekindle/agent/status/reasons"
)

// StoreIsBehind reports whether the store lacks more of etcd's writes than the next delta.
func (s *Status) StoreIsBehind() bool {
	fails := slices.ContainsFunc(s.Etcd, func(e Etcd) bool { return e.Delta != nil && e.Delta.Failed != "" })
	return fails || slices.ContainsFunc(s.Warnings, func(w Warning) bool {
		return w.Reason == reasons.EtcdDeltaLag || w.Reason == reasons.EtcdNoBackup
	})
}
