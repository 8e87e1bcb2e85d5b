package storecheck

import (
	"context"
	"log/slog"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/pki"
	"rekindle/agent/plan"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

const (
	// interval is the time after which every object is read again. Lifecycle rules run once a day.
	interval = 24 * time.Hour
	// lookInterval is how often the service looks for a new publication, with one request, and repeats a
	// check that did not pass. Less shows a fault or its repair sooner.
	lookInterval = time.Minute
	checkTimeout = 2 * time.Minute
)

// Settings are what a node's configuration says about the check.
type Settings struct {
	// PublicKeys must each have signed every publication that a node may boot.
	PublicKeys []string
	// Records are further keys that must be readable.
	Records []string
	// NeedsManifest is set if nodes can neither take the manifest from a mirror, nor boot without one.
	NeedsManifest bool
}

// SettingsOf returns the settings of a node with these authorities.
func SettingsOf(cfg *config.Config, authorities []plan.Authority) Settings {
	s := Settings{NeedsManifest: len(cfg.Mirrors) == 0 && !cfg.Assets.Unverified}
	if key := cfg.Assets.PublicKey; key != "" {
		s.PublicKeys = []string{key}
	}

	for _, a := range authorities {
		if _, external := cfg.PKI.Authorities[a.Name]; external {
			continue
		}
		s.Records = append(s.Records, pki.BundleKey(a.Name))
		if a.Key != "" {
			s.Records = append(s.Records, storekey.Authority(a.Name))
		}
	}
	return s
}

// Service checks the store on the leading master, and puts the result into the node's status.
type Service struct {
	Settings
	Store    assets.Target
	Recorder *status.Recorder
	Logger   *slog.Logger
}

// Run checks at once, after each publication and daily. When ctx ends it withdraws the result, because
// another master takes over.
func (s *Service) Run(ctx context.Context) {
	defer s.Recorder.Resolve(reasons.StoreIncomplete)
	defer s.Recorder.SetStoreCheck(nil)
	ticker := time.NewTicker(lookInterval)
	defer ticker.Stop()

	var (
		auditor *Auditor
		shown   status.StoreCheck
		checked store.Version // of the manifest
		nextDay time.Time
	)
	for ctx.Err() == nil {
		daily := !time.Now().Before(nextDay)
		if daily {
			auditor, nextDay = &Auditor{Settings: s.Settings, Store: s.Store, Entitled: true}, time.Now().Add(interval)
		}
		passed := shown.Faults == 0 && shown.Unknown == ""
		if now := s.manifestVersion(ctx); daily || now != checked || !passed {
			shown, checked = s.check(ctx, auditor, shown), now
		}

		select {
		case <-ctx.Done():
		case <-ticker.C:
		}
	}
}

// manifestVersion changes with each publication, also with one that this master cannot verify.
func (s *Service) manifestVersion(ctx context.Context) store.Version {
	ctx, cancel := context.WithTimeout(ctx, lookInterval)
	defer cancel()
	blob, _ := s.Store.Stat(ctx, assets.ManifestKey) // an error is a change too, and the check explains it
	return blob.Version
}

// check makes one check and records it. An outage neither adds a fault nor withdraws one.
func (s *Service) check(ctx context.Context, auditor *Auditor, shown status.StoreCheck) status.StoreCheck {
	limited, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	report := auditor.Check(limited)
	if ctx.Err() != nil {
		return shown
	}

	if report.Unknown == nil {
		shown.At, shown.Objects, shown.Unknown = time.Now(), report.Objects, ""
	} else {
		shown.Unknown = reasons.Message(report.Unknown)
		s.Logger.Info("cannot check whether the store can boot a node", "error", report.Unknown)
	}
	if report.Unknown == nil || len(report.Faults) > shown.Faults {
		shown.Faults = len(report.Faults)
		s.Recorder.SetWarnings(reasons.StoreIncomplete, "", report.Summary()...)
	}
	s.Recorder.SetStoreCheck(&shown)
	return shown
}
