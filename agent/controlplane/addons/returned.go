package addons

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"rekindle/agent/kube"
)

// cancelRemovals ends the delete hooks of releases that are wanted again, as after `rekindle rollout undo`. If that fails, the
// release's objects wait for the next round, so that the inventory remembers the removal.
func (r *round) cancelRemovals(ctx context.Context) {
	for _, file := range slices.Sorted(maps.Keys(r.inventory.releases)) {
		now := r.inventory.releases[file]
		returned := func(o *object) bool {
			e, known := r.inventory.find(o)
			return o.File == file || known && e.file == file
		}
		if now.action != removal || !slices.ContainsFunc(r.objects, returned) {
			continue
		}

		if err := r.endDeleteHooks(ctx, file, now); err != nil {
			result := r.result(file)
			result.broken = true
			result.fail(fmt.Errorf("%s is wanted again, but its delete hooks may still run: %w; delete their Jobs with kubectl", file, err))
			r.objects = slices.DeleteFunc(r.objects, returned)
		}
	}
}

// endDeleteHooks deletes the Jobs and Pods that a removal has created, and the other hooks that it would have deleted at its end.
func (r *round) endDeleteHooks(ctx context.Context, file string, of progress) error {
	hooks, err := r.loadDeleteHooks(ctx, file)
	if err != nil {
		return err
	}

	var errs []error
	for _, o := range hooks {
		temporary := o.runs() || o.Hook().DeleteWhenDone && !NeverDeleted(o.GetKind())
		if !temporary {
			continue
		}

		live, err := r.liveObject(ctx, o)
		if live != nil && strings.HasPrefix(live.GetAnnotations()[runAnnotation], of.run+"/") {
			r.logger.Info("ending a delete hook, because its add-on is wanted again", "object", o.String(), "file", file)
			err = r.deleteHook(ctx, o, live)
		}
		if err != nil && !errors.Is(err, kube.ErrNoKind) {
			errs = append(errs, fmt.Errorf("%s: %w", o, err))
		}
	}
	return errors.Join(errs...)
}
