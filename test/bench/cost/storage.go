package main

import (
	"context"
	"strings"
	"time"

	"rekindle/agent/config"
	"rekindle/test/bench"
	"rekindle/test/lab/region"
)

const (
	dollarsPerGiB = 0.023
	// assumedBackup is the stored size of one full backup, in bytes. The simulated cluster has no objects to measure.
	assumedBackup = 20 << 20
)

// reportStorage prints and returns the price of what the default retention keeps. It counts the history at the size of its deltas,
// which is more than their segments take.
func reportStorage(ctx context.Context, r *region.Region, begun time.Time, watched time.Duration) (float64, error) {
	s, err := r.Store(store)
	if err != nil {
		return 0, err
	}
	all, err := s.Blobs(ctx, "etcd/")
	if err != nil {
		return 0, err
	}

	written := int64(0)
	for _, blob := range all {
		if strings.Contains(blob.Key, "/deltas/") && blob.Modified.After(begun) {
			written += blob.Size
		}
	}

	keep := config.Default().Etcd.Backup.Keep
	history := float64(written) * keep.Hourly.Seconds() / watched.Seconds() / (1 << 30)
	backups := (keep.Hourly.Hours() + (keep.Daily-keep.Hourly).Hours()/24) * assumedBackup / (1 << 30)
	bench.Print("cost_storage_history", history*dollarsPerGiB, "USD/month")
	bench.Print("cost_storage_backups", backups*dollarsPerGiB, "USD/month")
	return (history + backups) * dollarsPerGiB, nil
}
