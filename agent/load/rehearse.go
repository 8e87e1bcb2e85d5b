package load

import (
	"context"
	"errors"
	"path"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/rollout/nextboot"
	"rekindle/agent/store/storekey"
)

// Rehearse reads the store as a boot of the publication with this ID does. It changes only the cache.
func (l *Loader) Rehearse(ctx context.Context, depth nextboot.Depth, id string) error {
	ctx, cancel := context.WithTimeout(ctx, nextboot.LoadWithin)
	defer cancel()

	o, err := l.findStore(ctx)
	if err != nil {
		return err
	}

	err = l.readNewest(ctx, o.clients, o.config)
	if err != nil && id != "" { // a store that the cluster has left may never answer
		if cfg := l.configOf(ctx, o, id, ""); cfg != nil && cfg.Store != o.config.Store {
			err = l.readNewest(ctx, o.clientsFor(cfg), cfg)
		}
	}
	switch {
	case err != nil && o.responds(ctx):
		return errors.Join(err, nextboot.ErrStoreFails)
	case err == nil && id != "" && depth == nextboot.Whole:
		_, err = l.Publication(ctx, id)
	}
	return err
}

// respondWithin bounds the request that tells a failing store from an unreachable store.
const respondWithin = 5 * time.Second

// responds reports whether a request to the store gets any response. It tries once, because a retry that is cut short hides the response.
func (o origin) responds(ctx context.Context) bool {
	place, isS3 := strings.CutPrefix(o.config.Store, "s3://")
	if !isS3 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, respondWithin)
	defer cancel()

	bucket, prefix, _ := strings.Cut(place, "/")
	request := &s3.HeadObjectInput{Bucket: &bucket, Key: new(path.Join(prefix, storekey.Manifest))}
	_, err := o.clients.S3(o.config.AWS.Region).HeadObject(ctx, request, func(o *s3.Options) { o.RetryMaxAttempts = 1 })
	return aws.Reached(err)
}

// readNewest returns an error unless the newest manifest comes from the store itself, and not from a mirror or the cache.
func (l *Loader) readNewest(ctx context.Context, clients *aws.Clients, cfg *config.Config) error {
	newest, err := l.openStore(ctx, clients, cfg, "")
	if err == nil && newest.State().Stale != "" {
		return errors.New(newest.State().Stale)
	}
	return err
}
