package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"rekindle/agent/assets"
	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// StoreOptions returns the options for opening the store and its mirrors.
func (b *Base) StoreOptions(clients *aws.Clients, cfg *config.Config, cacheDir string) (o assets.Options, err error) {
	if cfg.Store == "" {
		return o, reasons.Fail(reasons.ConfigInvalid, "set `store: s3://BUCKET/PREFIX` in user-data or "+ConfigDir,
			errors.New("no layer of the configuration names the store"))
	}
	var sources []assets.Source // mirrors first, then the store, which alone determines what is published
	newS3 := func(string) *s3.Client { return clients.S3(cfg.AWS.Region) }
	web := clients.Route().Transport()
	web.MaxIdleConnsPerHost = cfg.Assets.Parallel
	for _, place := range append(slices.Clone(cfg.Mirrors), cfg.Store) {
		source, err := assets.ParseSource(place, newS3, &http.Client{Transport: web})
		if err != nil {
			return o, reasons.Fail(reasons.ConfigInvalid, "correct `store` or `mirrors`", err)
		}
		sources = append(sources, source)
	}
	cache, err := b.Host.Path(cacheDir)
	if err != nil {
		return o, err
	}
	return assets.Options{Sources: sources, Authority: sources[len(sources)-1], CacheDir: cache, PublicKey: cfg.Assets.PublicKey,
		Unverified: cfg.Assets.Unverified, Parallel: cfg.Assets.Parallel, ReadTimeout: cfg.Assets.ReadTimeout,
		Logger: b.Logger}, nil
}

// OpenRecords opens a store's records, which only S3 and directories support. Private keys, backups and the audit log are encrypted with their
// configured KMS keys. Without a key the bucket's default applies, so stores without KMS work.
func OpenRecords(place string, client *s3.Client, cfg *config.Config) (store.Store, error) {
	if dir, ok := strings.CutPrefix(place, "dir://"); ok {
		return store.NewDir(dir), nil
	}
	rest, ok := strings.CutPrefix(place, "s3://")
	if !ok {
		return nil, reasons.Fail(reasons.ConfigInvalid, "use s3:// or dir:// for `store`; https:// can be a mirror",
			fmt.Errorf("store %s cannot keep the cluster's records", place))
	}
	bucket, prefix, _ := strings.Cut(rest, "/")
	var options []store.S3Option
	if key := cfg.PKI.KMSKey; key != "" {
		options = append(options, store.EncryptUnder(storekey.Private, aws.KeyInRegion(key, client.Options().Region)))
	}
	if key := cfg.Etcd.Backup.KMSKey; key != "" {
		key = aws.KeyInRegion(key, client.Options().Region)
		for _, cluster := range cfg.Etcd.Clusters {
			options = append(options, store.EncryptUnder(storekey.Backups(cluster), key), store.EncryptUnder(storekey.History(cluster), key))
		}
	}
	if key := cfg.Audit.KMSKey; key != "" {
		options = append(options, store.EncryptUnder(storekey.Audit, aws.KeyInRegion(key, client.Options().Region)))
	}
	return store.NewS3(client, bucket, prefix, append(options, store.LockAuditLog(cfg.Audit.LockDays))...), nil
}

// StoreLayer returns the publication's cluster.yaml, or no layer if it lists none.
func StoreLayer(ctx context.Context, objects *assets.Store) ([]config.Layer, error) {
	_, err := objects.Lookup(ctx, ClusterFile)
	if errors.Is(err, store.ErrAbsent) { // from Read, that error may also mean a listed file that the store has lost
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	data, err := objects.Read(ctx, ClusterFile)
	if err != nil {
		return nil, err
	}
	return []config.Layer{{Name: objects.State().Source + "/" + ClusterFile, Data: data}}, nil
}
