package kms

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"rekindle/agent/config"
	"rekindle/agent/plan/encryption"
	"rekindle/agent/store"
	"rekindle/agent/versions"
)

// formerKeys finds out when kubernetes.encryptionConfig may go: once two scans, releaseAfter apart, have found nothing that needs it.
type formerKeys struct {
	ref     config.Ref
	records store.Records
	used    func(ctx context.Context) (bool, error)

	unusedSince time.Time
	releasedAt  time.Time // the last scan that confirmed it
}

func (f *formerKeys) pass(ctx context.Context) error {
	if f.ref == "" || time.Since(f.releasedAt) < rescanInterval {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, passTimeout)
	defer cancel()
	used, err := f.isNeeded(ctx)
	if err != nil {
		f.unusedSince = time.Time{}
		return fmt.Errorf("%s: %w", FormerKeys, err)
	}
	if used {
		f.unusedSince = time.Time{}
		return versions.RecordConfigUse(ctx, f.records, f.ref, true)
	}

	f.unusedSince = cmp.Or(f.unusedSince, time.Now())
	if time.Since(f.unusedSince) < releaseAfter {
		return nil
	}
	err = versions.RecordConfigUse(ctx, f.records, f.ref, false)
	if err == nil {
		f.releasedAt = time.Now()
	}
	return err
}

// isNeeded reports whether an object needs the file, or an API server still encrypts with it.
func (f *formerKeys) isNeeded(ctx context.Context) (bool, error) {
	record, err := versions.Read(ctx, f.records)
	if err != nil {
		return false, err
	}
	for _, server := range record.APIServers() {
		if server.Encryption == "" || server.Encryption == config.Unencrypted {
			return true, nil
		}
	}
	return f.used(ctx)
}

// hasForeignValue reports whether another provider than the agent's has encrypted any object. It reads Secrets first, as the likeliest.
func hasForeignValue(ctx context.Context, etcd clientv3.KV, prefix string) (bool, error) {
	for _, below := range []string{path.Join("/", prefix, "secrets") + "/", path.Join("/", prefix) + "/"} {
		for from, more := below, true; more; {
			answer, err := etcd.Get(ctx, from, clientv3.WithRange(clientv3.GetPrefixRangeEnd(below)), clientv3.WithLimit(pageSize))
			if err != nil {
				return false, err
			}
			for _, kv := range answer.Kvs {
				if encryption.ForeignProvider(kv.Value) != "" {
					return true, nil
				}
				from = string(kv.Key) + "\x00"
			}
			more = answer.More
		}
	}
	return false, nil
}
