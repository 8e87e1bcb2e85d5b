package doctor

import (
	"context"
	"slices"
	"time"

	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/store"
)

// originalOf returns the store that this one is a copy of, or "".
func originalOf(ctx context.Context, place string, records store.Records) string {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	record, _, err := etcd.ReadLineage(ctx, records, "main")
	if err != nil || record == nil || record.Store == store.Name(place) {
		return ""
	}
	return record.Store
}

// checkStandby checks that a replica still gets backups, and has groups to launch.
func checkStandby(ctx context.Context, clients *aws.Clients, replica store.Blobs, shared config.Layer, original string) (problems []Finding) {
	backups, err := backup.List(ctx, replica, "main")
	if err != nil {
		return cannotAsk("s3:ListBucket", err)
	}
	if !slices.ContainsFunc(backups, func(e backup.Entry) bool { return e.Complete && time.Since(e.Taken) < 24*time.Hour }) {
		problems = problem(Warning, "check the replication, before the replica's last backup expires", "no backup of %s has arrived for a day", original)
	}

	groups, err := readGroups(ctx, clients, config.Resolve(shared).Readable.Cluster)
	if err == nil && len(groups) == 0 {
		problems = append(problems, problem(Warning, "build an AMI there, and create empty groups", "%s has no group to fail over to", clients.Region())...)
	}
	return orPassed(problems, "the store is a replica of %s, with a backup from the last day", original)
}
