package addons

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"rekindle/agent/addons/objects"
	"rekindle/agent/assets"
	"rekindle/agent/kube"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/reasons"
	"rekindle/agent/sleep"
	"rekindle/agent/status"
)

// addonsCache caches the store's add-ons and the manifest that lists them.
const addonsCache = "/var/lib/rekindle/addons"

// The backoff range after a failed round. After a successful round, the next resync triggers another.
const (
	minRetryBackoff = 5 * time.Second
	maxRetryBackoff = 5 * time.Minute
)

// Applier applies the cluster's add-ons, from both the role and the store.
type Applier struct{ *node.Base }

// Start applies the cluster's add-ons in the background. Only the master that holds the lease applies them.
func (a *Applier) Start(n *node.Node) {
	if !slices.ContainsFunc(n.Want.Certs, func(c plan.Cert) bool { return c.Path == kube.AdminConfig }) {
		return
	}
	self, render := n.Want.Node, renderer(n)
	a.Applied.Set(n.Want, nil)
	a.Spawn(func(ctx context.Context) {
		for {
			client, err := a.Client(n, kube.AdminConfig)
			if err == nil {
				kube.Lead(ctx, client, "rekindle-addons", self, a.Logger, func(ctx context.Context) { a.applyAddons(ctx, n, client, render) })
				return
			}
			a.Logger.Warn("this master cannot apply add-ons", "error", err)
			if sleep.For(ctx, node.RetryPause) != nil {
				return
			}
		}
	})
}

// applyAddons runs rounds until ctx ends.
func (a *Applier) applyAddons(ctx context.Context, n *node.Node, client *kube.Client, render func(*File)) {
	a.Logger.Info("this master applies the cluster's add-ons")
	defer a.Recorder.SetAddons(nil)
	defer a.Recorder.Resolve(reasons.AddonFailed)
	reconciler := New(client, a.Logger)
	published := a.publishedAddons(n)
	for failures := 0; ; {
		want, changed, _ := a.Applied.Get()
		round := published(ctx)
		for i := range round.Files {
			render(&round.Files[i])
		}
		round.Files = append(a.builtinAddons(want), round.Files...)
		report, err := reconciler.Round(ctx, round)
		if ctx.Err() != nil {
			return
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
	return len(failed) == 0
}

// builtinAddons returns the add-on files that this node's role has written.
func (a *Applier) builtinAddons(want *plan.Plan) (files []File) {
	for _, f := range want.Files {
		if strings.HasPrefix(f.Path, Builtin+"/") {
			text, err := a.Host.Read(f.Path)
			files = append(files, File{Name: f.Path, Text: text, Err: err})
		}
	}
	return files
}

// publishedAddons returns a function that reads the currently published add-ons from the store.
func (a *Applier) publishedAddons(n *node.Node) func(ctx context.Context) Wanted {
	options, err := a.StoreOptions(n.Clients, &n.Config, addonsCache)
	follower := assets.Follow(options)
	return func(ctx context.Context) Wanted {
		if err != nil {
			return Wanted{Partial: err}
		}
		ctx, cancel := context.WithTimeout(ctx, n.Config.Timeouts.Assets)
		defer cancel()
		store, err := follower.Current(ctx)
		if err != nil {
			return Wanted{Partial: err}
		}
		return readAddons(ctx, store)
	}
}

func readAddons(ctx context.Context, store *assets.Store) (want Wanted) {
	all := store.Manifest().Under(StoreDir)
	if len(all) == 0 {
		want.Partial = ErrNone
	}
	if stale := store.State().Stale; stale != "" {
		want.Partial = errors.New("the store cannot be read: " + stale)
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

// renderer returns a function that renders the store's templates with the facts gathered at boot.
func renderer(n *node.Node) func(*File) {
	in := plan.Input{Config: n.Config, Facts: n.Facts, Role: n.Role}
	return func(f *File) {
		if f.Err != nil || !strings.HasSuffix(f.Name, ".tmpl") {
			return
		}
		text, err := plan.Render(in, f.Name, string(f.Text))
		f.Text, f.Err = []byte(text), err
	}
}
