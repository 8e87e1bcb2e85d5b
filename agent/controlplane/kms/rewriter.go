package kms

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"rekindle/agent/config"
	"rekindle/agent/kube"
	"rekindle/agent/node"
	"rekindle/agent/store"
	"rekindle/agent/versions"
	"rekindle/internal/sleep"
)

const (
	// releaseAfter is how long a key must be unused before it may leave the configuration. An API server reloads its configuration within a minute,
	// and encrypts with an old key for three more at most.
	releaseAfter = 5 * time.Minute
	// rescanInterval is the interval of scans when all Secrets have the right key. They find Secrets restored from an older backup.
	rescanInterval = time.Hour
	// passTimeout limits one scan with its rewrites. The next pass continues with the rest.
	passTimeout = 10 * time.Minute
)

// Rewriter moves existing Secrets to the key that the API servers encrypt new ones with.
type Rewriter struct {
	self     string
	interval time.Duration
	records  store.Records
	registry prometheus.Registerer // may be nil
	// scan reads the Secrets in etcd, and touch makes the API server write a Secret again unchanged.
	scan   func(ctx context.Context, wanted string) (map[string]int, []secret, error)
	touch  func(ctx context.Context, client *kube.Client, s secret) error
	count  *prometheus.GaugeVec
	logger *slog.Logger
	former formerKeys

	unusedSince map[string]time.Time // by key: the first of the consecutive scans that found no Secret with it
	settledAt   time.Time            // the last scan that found nothing to do
	settledKey  string               // the key that all Secrets had then
}

// NewRewriter returns a master's Rewriter.
func NewRewriter(b *node.Base, cloud node.Cloud, settings Settings) *Rewriter {
	r := &Rewriter{self: cloud.Instance.ID, interval: settings.Interval, records: cloud.Records, logger: b.Logger,
		count: NewSecretsGauge(), registry: b.Metrics.Registry(),
		touch: func(ctx context.Context, client *kube.Client, s secret) error {
			return client.Patch(ctx, kube.Secrets, s.namespace, s.name, struct{}{}, "")
		},
		scan: func(ctx context.Context, wanted string) (map[string]int, []secret, error) {
			etcd, err := dial(ctx, b, settings)
			if err != nil {
				return nil, nil, err
			}
			found, stale, err := scan(ctx, etcd, settings.Prefix, wanted)
			return found, stale, errors.Join(err, etcd.Close())
		}}
	r.former = formerKeys{ref: settings.EncryptionConfig, records: cloud.Records, used: func(ctx context.Context) (bool, error) {
		etcd, err := dial(ctx, b, settings)
		if err != nil {
			return false, err
		}
		used, err := hasForeignValue(ctx, etcd, settings.Prefix)
		return used, errors.Join(err, etcd.Close())
	}}
	return r
}

// NewSecretsGauge returns a new, unregistered rekindle_secrets metric.
func NewSecretsGauge() *prometheus.GaugeVec {
	return prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "rekindle_secrets",
		Help: "With encryption, on the master that manages Nodes: Secrets in etcd, by their KMS key or none.",
	}, []string{"key"})
}

// Run scans and rewrites Secrets until ctx ends.
func (r *Rewriter) Run(ctx context.Context, client *kube.Client) {
	if r.registry != nil && r.registry.Register(r.count) == nil {
		defer r.registry.Unregister(r.count)
	}
	defer r.count.Reset()

	r.unusedSince, r.settledAt = nil, time.Time{}
	r.former.unusedSince, r.former.releasedAt = time.Time{}, time.Time{}
	for {
		if err := errors.Join(r.pass(ctx, client), r.former.pass(ctx)); err != nil && ctx.Err() == nil {
			r.logger.Warn("not all Secrets have the current encryption key yet; trying again", "pause", r.interval, "error", err)
		}
		if sleep.About(ctx, r.interval) != nil {
			return
		}
	}
}

func (r *Rewriter) pass(ctx context.Context, client *kube.Client) error {
	ctx, cancel := context.WithTimeout(ctx, passTimeout)
	defer cancel()
	record, err := versions.Read(ctx, r.records)
	if err != nil {
		return err
	}
	wanted := record.Servers[r.self].Encryption
	if wanted == "" || wanted == r.settledKey && time.Since(r.settledAt) < rescanInterval && slices.Equal(record.EncryptionKeys, kmsKeys(wanted)) {
		return nil
	}
	before := r.unusedSince
	r.unusedSince, r.settledAt = map[string]time.Time{}, time.Time{}
	for _, s := range record.APIServers() {
		if s.Encryption != wanted {
			return nil // that API server would undo the rewrites
		}
	}
	found, stale, err := r.scan(ctx, wanted)
	if err != nil {
		return fmt.Errorf("etcd: %w", err)
	}
	r.count.Reset()
	for key, n := range found {
		r.count.WithLabelValues(key).Set(float64(n))
	}
	var unused []string
	for _, key := range record.EncryptionKeys {
		if key == wanted || found[key] > 0 {
			continue
		}
		if r.unusedSince[key] = cmp.Or(before[key], time.Now()); time.Since(r.unusedSince[key]) >= releaseAfter {
			unused = append(unused, key)
		}
	}
	if err := versions.UpdateKeys(ctx, r.records, kmsKeys(slices.Sorted(maps.Keys(found))...), unused); err != nil {
		return err
	}
	if len(stale) == 0 {
		r.settledAt, r.settledKey = time.Now(), wanted
		return nil
	}
	r.logger.Info("rewriting Secrets", "key", wanted, "count", len(stale))
	return r.rewrite(ctx, client, stale)
}

// kmsKeys drops the names that stand for no KMS key.
func kmsKeys(keys ...string) []string {
	return slices.DeleteFunc(keys, func(key string) bool { return key == config.Unencrypted || key == unknown })
}

// rewrite sends an empty patch for each Secret. The API server writes an unchanged object if its key is out of date.
func (r *Rewriter) rewrite(ctx context.Context, client *kube.Client, all []secret) error {
	var last error
	failed := 0
	for _, s := range all {
		if err := r.touch(ctx, client, s); err != nil && !apierrors.IsNotFound(err) {
			failed, last = failed+1, fmt.Errorf("%s/%s: %w", s.namespace, s.name, err)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	if last != nil {
		return fmt.Errorf("%d of %d could not be rewritten, %w", failed, len(all), last)
	}
	return nil
}
