package addons

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/aws"
	"rekindle/agent/controlplane/addons/objects"
	"rekindle/agent/kube"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
	"rekindle/agent/versions"
	"rekindle/internal/sleep"
)

// addonsCache caches the add-ons of a store without a manifest.
const addonsCache = "/var/lib/rekindle/addons"

// The backoff range after a failed round. After a successful round, the next resync triggers another. A longer
// backoff saves requests, but an object that an operator has deleted for a refused upgrade is missing for longer.
const (
	minRetryBackoff = 5 * time.Second
	maxRetryBackoff = 45 * time.Second
)

// Applier applies the cluster's add-ons, from both the role and the store.
type Applier struct {
	*node.Base
	Stable *node.Latest // this master, while it runs its role's stable publication
}

// Settings are what an Applier needs for its lease. The add-ons come from the stable publication.
type Settings struct {
	Node string
	API  node.API
}

// SettingsOf returns a node's settings, and whether it may apply add-ons.
func SettingsOf(n *node.Node) (s Settings, applies bool) {
	admin := slices.ContainsFunc(n.Want.Certs, func(c plan.Cert) bool { return c.Path == kube.AdminConfig })
	return Settings{Node: n.Want.Node, API: n.API()}, admin && node.HasKubelet(n.Want)
}

// Run applies the cluster's add-ons until ctx ends. Of the masters that run their role's stable publication, the one that holds the
// lease applies them.
func (a *Applier) Run(ctx context.Context, s Settings) {
	var watching sync.WaitGroup
	defer watching.Wait()

	for a.awaitStable(ctx, true) {
		client, err := a.Client(s.API, kube.AdminConfig)
		if err != nil {
			a.Logger.Warn("this master cannot apply add-ons", "error", err)
			_ = sleep.For(ctx, node.RetryPause) // the loop ends with ctx
			continue
		}

		stable, stop := context.WithCancel(ctx)
		watching.Go(func() {
			a.awaitStable(stable, false)
			stop()
		})
		kube.Campaign(stable, client, "rekindle-addons", s.Node,
			func(err error) { a.unblockLease(stable, client, err) },
			func(ctx context.Context) { a.applyAddons(ctx, client) })
		a.Recorder.Resolve(reasons.AddonFailed)
	}
}

// awaitStable waits until this master runs the stable publication, or until it does not. It returns false if ctx has ended.
func (a *Applier) awaitStable(ctx context.Context, runs bool) bool {
	for ctx.Err() == nil {
		stable, changed, _ := a.Stable.Get()
		if (stable != nil) == runs {
			return true
		}
		select {
		case <-ctx.Done():
		case <-changed:
		}
	}
	return false
}

// unblockLease takes the outcome of an attempt to get the lease. If a webhook or a policy is in the way,
// no master leads, so each one corrects it.
func (a *Applier) unblockLease(ctx context.Context, client *kube.Client, cause error) {
	if cause == nil {
		a.Recorder.Resolve(reasons.AddonFailed)
		return
	}

	a.Logger.Debug("lease", "error", cause)
	stable, _, stale := a.Stable.Get()
	if stable == nil || !mayBeByAdmission(cause) {
		return
	}

	if isByAdmission(cause) {
		a.Recorder.SetWarnings(reasons.AddonFailed, "", "no master can apply add-ons: "+cause.Error())
	}
	if err := New(client, a.Logger).Unblock(ctx, a.wanted(ctx, stable, stale), cause); err != nil {
		a.Logger.Warn("add-on", "error", err)
	}
	_ = sleep.For(ctx, minRetryBackoff) // the campaign ends with ctx
}

// wanted returns the add-ons of the role and of the stable publication.
func (a *Applier) wanted(ctx context.Context, stable *node.Node, stale error) Wanted {
	want := a.published(ctx, a.sourceOf(stable), stale)
	want.Files = append(a.builtinAddons(stable.Want), want.Files...)
	want.MovedIn = func(ctx context.Context) (bool, error) {
		record, err := versions.Read(ctx, stable.Records)
		if aws.Denied(err) { // a policy of an earlier release
			return false, nil
		}
		return record.MovedIn, err
	}
	return want
}

// applyAddons runs rounds until ctx ends, or until this master no longer runs the stable publication.
func (a *Applier) applyAddons(ctx context.Context, client *kube.Client) {
	a.Logger.Info("this master applies the cluster's add-ons")
	defer a.Recorder.SetAddons(nil)
	defer a.Recorder.Resolve(reasons.AddonFailed)
	reconciler := New(client, a.Logger)
	for failures := 0; ; {
		stable, changed, stale := a.Stable.Get()
		if stable == nil {
			return
		}

		report, err := reconciler.Round(ctx, a.wanted(ctx, stable, stale))
		if ctx.Err() != nil {
			return
		}
		for i := range report {
			report[i].Publication = stable.Objects.Publication().ID
		}
		var again <-chan time.Time
		if a.recordRound(report, err) {
			failures = 0
		} else {
			again = time.After(sleep.Spread(sleep.Backoff(failures, minRetryBackoff, maxRetryBackoff)))
			failures++
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-again:
		}
	}
}

// recordRound records the outcome of a round and reports whether it succeeded. If the round could not start, the files keep their
// previous status.
func (a *Applier) recordRound(report []status.Addon, err error) bool {
	var failed []string
	if err != nil {
		failed = append(failed, err.Error())
	} else {
		a.Recorder.SetAddons(report)
	}
	for _, addon := range report {
		if addon.Error != "" {
			failed = append(failed, addon.Error)
		}
	}
	a.Recorder.SetWarnings(reasons.AddonFailed, "", failed...)
	for _, text := range failed {
		a.Logger.Warn("add-on", "error", text)
	}
	return len(failed) == 0 && !slices.ContainsFunc(report, func(a status.Addon) bool {
		return a.State == status.AddonWaiting || a.State == status.AddonSuspended
	})
}

// builtinAddons returns the add-on files of this node's role. The disk may already have those of a later publication.
func (a *Applier) builtinAddons(want *plan.Plan) (files []File) {
	for _, f := range want.Files {
		if !strings.HasPrefix(f.Path, Builtin+"/") {
			continue
		}
		file := File{Name: f.Path, Text: []byte(f.Content)}
		if f.From != "" {
			file.Text, file.Err = a.Host.Read(f.Path)
		}
		files = append(files, file)
	}
	return files
}

// source is where the add-ons of a publication come from.
type source struct {
	objects *assets.Store
	options func() (assets.Options, error) // of a store without a manifest
	timeout time.Duration
	input   plan.Input // for templates
}

func (a *Applier) sourceOf(n *node.Node) source {
	return source{objects: n.Objects, timeout: n.Config.Timeouts.Assets, input: plan.Input{Config: n.Config, Facts: n.Facts, Role: n.Role},
		options: func() (assets.Options, error) { return a.StoreOptions(n.Clients, &n.Config, addonsCache) }}
}

// published returns the add-ons of the stable publication. A store without a manifest has none, so it is listed each time.
func (a *Applier) published(ctx context.Context, from source, stale error) Wanted {
	ctx, cancel := context.WithTimeout(ctx, from.timeout)
	defer cancel()

	store, err := from.objects, stale
	if err == nil && store.State().Unverified {
		store, err = from.list(ctx)
	}
	if err != nil {
		return Wanted{Partial: fmt.Errorf("the store cannot be read: %w", err)}
	}

	want, render := readAddons(ctx, store), renderer(from.input)
	for i := range want.Files {
		render(&want.Files[i])
	}
	return want
}

func (s source) list(ctx context.Context) (*assets.Store, error) {
	options, err := s.options()
	if err != nil {
		return nil, err
	}
	store, err := assets.Open(ctx, options)
	if err == nil && store.State().Stale != "" {
		err = errors.New(store.State().Stale)
	}
	return store, err
}

func readAddons(ctx context.Context, store *assets.Store) (want Wanted) {
	all := store.Manifest().Under(StoreDir)
	if len(all) == 0 {
		want.Partial = ErrNone
	}
	for _, object := range all {
		if !objects.IsManifest(object.Path) {
			continue
		}
		text, err := store.Read(ctx, object.Path)
		want.Files = append(want.Files, File{Name: object.Path, Text: text, Err: err})
	}
	return want
}

// renderer returns a function that renders the store's templates with the node's facts.
func renderer(in plan.Input) func(*File) {
	addons := plan.NewAddons(in)
	return func(f *File) {
		if f.Err != nil {
			return
		}
		text, err := addons.Render(f.Name, string(f.Text))
		f.Text, f.Err = []byte(text), err
	}
}
