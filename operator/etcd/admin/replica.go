package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"rekindle/agent/assets"
	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/discovery"
	"rekindle/agent/pki"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/agent/versions"
)

// Shortcomings returns why masters in a region could not boot from a replica, apart from etcd. With no region, keys are not checked.
// published is the replica's configuration.
func Shortcomings(ctx context.Context, replica store.Store, published *config.Config, region string) ([]Objection, error) {
	runs, err := versions.Read(ctx, replica)
	if err != nil {
		return nil, err
	}
	all, err := missingObjects(ctx, replica)
	if err != nil {
		return nil, err
	}

	needsKey := func(what, key string) {
		if region != "" && !aws.KeyWorksIn(key, region) {
			all = append(all, Objection{
				Why:    fmt.Sprintf("%s needs the key %s, which is not a multi-Region key and cannot be used in %s", what, key, region),
				Remedy: "fail over within that region, or see docs/guides/failover.md",
			})
		}
	}
	for _, key := range runs.EncryptionKeys {
		needsKey("reading the Secrets", key)
	}

	hasMasters := slices.ContainsFunc(slices.Collect(maps.Values(runs.Servers)), func(s versions.Server) bool { return s.Kubernetes != "" })
	for _, name := range pki.Names {
		record, err := (&pki.CAStore{Records: replica}).Record(ctx, name)
		switch {
		case err == nil && record.Sealed != nil:
			needsKey("the CA "+name, record.Sealed.KMSKey)
		case errors.Is(err, pki.ErrAbsent):
			_, external := published.PKI.Authorities[name]
			needed := name == pki.Etcd && !published.Etcd.Plaintext || name != pki.Etcd && hasMasters
			if _, _, err := replica.Get(ctx, pki.BundleKey(name)); !external && (needed || err == nil) {
				all = append(all, Objection{
					Why:    storekey.Authority(name) + " is missing",
					Remedy: "replicate it; S3 leaves out objects encrypted with KMS unless the rule includes them",
				})
			}
		case err != nil && !aws.Denied(err): // the operator need not be allowed to read keys
			return nil, err
		}
	}
	return all, nil
}

// missingObjects checks that the newest publication has arrived whole.
func missingObjects(ctx context.Context, replica store.Store) ([]Objection, error) {
	data, _, err := replica.Get(ctx, storekey.Manifest)
	if errors.Is(err, store.ErrAbsent) {
		if _, _, err := replica.Get(ctx, "cluster.yaml"); !errors.Is(err, store.ErrAbsent) {
			return nil, err // a prefix without a manifest
		}
		return []Objection{{Why: "the store has no publication", Remedy: "replicate the whole prefix, or run `rekindle publish` on this store"}}, nil
	}
	if err != nil {
		return nil, err
	}
	manifest, err := assets.ParseManifest(data)
	if err != nil {
		return nil, err
	}
	listed, err := replica.Blobs(ctx, storekey.Objects)
	if err != nil {
		return nil, err
	}

	there := map[string]bool{}
	for _, blob := range listed {
		there[blob.Key] = true
	}
	for _, o := range manifest.Objects {
		if !there[storekey.Object(o.SHA256)] {
			return []Objection{{
				Why:    fmt.Sprintf("the newest publication lacks %s, and perhaps more", o.Path),
				Remedy: "wait for the replication, or run `rekindle publish` on this store",
			}}, nil
		}
	}
	return nil, nil
}

// ForgetMasters removes the seeds of the old masters, so that new nodes do not contact them.
func ForgetMasters(ctx context.Context, records store.Records) error {
	seeds, err := discovery.Seeds(ctx, records)
	if err != nil || len(seeds) == 0 {
		return err
	}

	var instances []string
	for _, seed := range seeds {
		instances = append(instances, seed.Instance)
	}
	return discovery.Withdraw(ctx, records, instances...)
}
