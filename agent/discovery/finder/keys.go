package finder

import (
	"context"
	"errors"
	"fmt"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/discovery/gossip"
	"rekindle/agent/host"
	"rekindle/agent/node"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/internal/sleep"
)

const (
	// keyringReloadInterval is how often the keyring is reloaded. Each reload is one request per node; a longer interval needs a longer
	// rotationStepDelay.
	keyringReloadInterval = time.Minute
	// keyringRestInterval applies instead while the store's keyring has one key and was read last time. It is below rotationStepDelay.
	keyringRestInterval = 150 * time.Second
	// rotationStepDelay is how long the keyring must be unchanged before a master takes the next step of a rotation. A longer time slows the
	// rotation. With a shorter one, a node that misses a few reloads is cut off until its next one.
	rotationStepDelay = 4 * time.Minute
	// keyringReadTimeout bounds the first read of the keyring if cached keys exist. Peers declare a restarting agent dead if it waits much
	// longer.
	keyringReadTimeout = 5 * time.Second
)

// initialKeys returns the keys to start with. If the keyring is unavailable, it returns the keys cached by the last run, with no version.
// Otherwise an agent that restarts during a store outage would lose its peers, and with them the API servers.
func (f *finder) initialKeys(ctx context.Context) (gossip.Keyring, store.Version, error) {
	cached, cacheErr := f.cachedKeys()
	readCtx := ctx
	if cacheErr == nil {
		var cancel context.CancelFunc
		readCtx, cancel = context.WithTimeoutCause(ctx, keyringReadTimeout, fmt.Errorf("no answer within %s", keyringReadTimeout))
		defer cancel()
	}
	ring, version, err := f.keyring(readCtx)
	if err == nil {
		f.cacheKeys(ctx, ring)
		return ring, version, nil
	}
	if cacheErr != nil || errors.Is(err, store.ErrAbsent) || ctx.Err() != nil {
		return ring, version, err
	}
	f.Logger.Warn("starting gossip with the cached keys", "path", keyringCachePath, "error", err)
	return cached, "", nil
}

func (f *finder) cachedKeys() (gossip.Keyring, error) {
	data, err := f.Host.Read(keyringCachePath)
	if err != nil {
		return gossip.Keyring{}, err
	}
	return gossip.ParseKeyring(data)
}

// cacheKeys saves the keys for the next run.
func (f *finder) cacheKeys(ctx context.Context, ring gossip.Keyring) {
	data, err := ring.Encode()
	if err == nil {
		_, err = f.Host.Write(ctx, host.File{Path: keyringCachePath, Mode: 0o600, Content: data})
	}
	if err != nil {
		f.Logger.Warn("cannot cache the gossip keys for the next run", "path", keyringCachePath, "error", err)
	}
}

// keyring reads the keys from the configured secret, or else from the store, where a master creates them.
func (f *finder) keyring(ctx context.Context) (gossip.Keyring, store.Version, error) {
	if ref := f.settings.Discovery.Gossip.Keyring; ref != "" {
		data, err := f.cloud.Secrets.Read(ctx, string(ref))
		if err != nil {
			return gossip.Keyring{}, "", err
		}
		ring, err := gossip.ParseKeyring(data)
		return ring, store.Version(data), err
	}
	if f.own.API != "" {
		return gossip.EnsureKeyring(ctx, f.cloud.Records)
	}
	ring, version, err := gossip.ReadKeyring(ctx, f.cloud.Records)
	if errors.Is(err, store.ErrAbsent) {
		err = fmt.Errorf("the store has no %s yet: the first master creates it: %w", storekey.Keyring, err)
	}
	return ring, version, err
}

// syncKeys periodically reloads the keyring and advances a rotation in progress.
func (f *finder) syncKeys(ctx context.Context, g *gossip.Gossip, version store.Version) {
	since := time.Now()
	for pause := keyringReloadInterval; sleep.About(ctx, pause) == nil; {
		ring, now, err := f.keyring(ctx)
		pause = keyringReloadInterval
		if err == nil && len(ring.Others) == 0 && f.own.API == "" && f.settings.Discovery.Gossip.Keyring == "" {
			pause = keyringRestInterval
		}

		if err == nil && now != version {
			err = g.SetKeys(ring)
		}
		if err != nil {
			f.Logger.Warn("cannot reload the gossip keys", "error", err)
			continue
		}
		if now != version {
			f.cacheKeys(ctx, ring)
			f.Logger.Info("the gossip keys changed", "primary", ring.Primary.ID, "others", len(ring.Others))
			version, since = now, time.Now()
		}
		if f.own.API == "" || f.settings.Discovery.Gossip.Keyring != "" || time.Since(since) < rotationStepDelay {
			continue
		}
		if next, step, ok := ring.Next(); ok {
			err := gossip.WriteKeyring(ctx, f.cloud.Records, next, version)
			f.Logger.Info("gossip key rotation", "step", step, "error", err)
		}
	}
}

// ReadKeys reads a node's keys once, as the agent does. It never creates them.
func ReadKeys(ctx context.Context, b *node.Base, cloud node.Cloud, c config.Discovery) (gossip.Keyring, store.Version, error) {
	return (&finder{Base: b, cloud: cloud, settings: Settings{Discovery: c}}).keyring(ctx)
}
