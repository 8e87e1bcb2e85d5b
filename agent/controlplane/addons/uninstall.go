package addons

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"rekindle/agent/controlplane/addons/objects"
	"rekindle/agent/kube"
)

// A release's delete hooks run when its file is gone, so a Secret keeps them until then.
const hooksKey = "hooks.json"

func hooksSecret(file string) string {
	return fmt.Sprintf("rekindle-hooks-%.6x", sha256.Sum256([]byte(file)))
}

// saveDeleteHooks keeps the delete hooks of the content that is about to be applied.
func (r *round) saveDeleteHooks(ctx context.Context, rel *release) error {
	var items []any
	for _, o := range rel.hooks {
		if o.Hook().RunsAt(removal) {
			items = append(items, o.Object.Object)
		}
	}
	if len(items) == 0 || len(rel.gated) == 0 { // a file with only hooks does not tell when their chart is removed
		return r.dropDeleteHooks(ctx, rel.file)
	}

	list, err := json.Marshal(map[string]any{"kind": "List", "items": items})
	if err != nil {
		return err
	}
	_, err = r.client.Apply(ctx, kube.Secrets, &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "v1", "kind": "Secret",
		"metadata": map[string]any{"namespace": Namespace, "name": hooksSecret(rel.file), "annotations": map[string]any{"rekindle/file": rel.file}},
		"data":     map[string]any{hooksKey: base64.StdEncoding.EncodeToString(list)},
	}}, Manager, true)
	if err != nil {
		return fmt.Errorf("saving its delete hooks: %w", err)
	}
	return nil
}

func (r *round) dropDeleteHooks(ctx context.Context, file string) error {
	if err := r.client.Delete(ctx, kube.Secrets, Namespace, hooksSecret(file), metav1.DeleteOptions{}); !apierrors.IsNotFound(err) {
		return err
	}
	return nil
}

func (r *round) loadDeleteHooks(ctx context.Context, file string) (hooks []*object, err error) {
	secret, err := kube.Get[corev1.Secret](ctx, r.client, kube.Secrets, Namespace, hooksSecret(file))
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	all, err := objects.Read(file, secret.Data[hooksKey])
	for _, o := range all {
		hooks = append(hooks, &object{Object: o})
	}
	return hooks, err
}

// uninstall removes the releases whose files are gone or empty, between their delete hooks.
func (r *round) uninstall(ctx context.Context) error {
	if r.whyStoreObjectsStay() != "" || r.successor.what != "" {
		return nil
	}
	for _, file := range slices.Sorted(maps.Keys(r.inventory.releases)) {
		if r.defined[file] || r.isHeld(file) || r.isStopped(file) {
			continue
		}
		if err := r.uninstallOne(ctx, file); err != nil {
			return err
		}
	}
	return nil
}

func (r *round) uninstallOne(ctx context.Context, file string) error {
	r.waiting[file] = true
	own := slices.DeleteFunc(slices.Collect(maps.Values(r.inventory.entries)), func(e entry) bool {
		return e.file != file || r.placed[e.identity()] != nil
	})
	now := r.inventory.releases[file]
	if now.action != removal {
		if err := r.beginRemoval(ctx, file, own); err != nil {
			return r.noteStop(ctx, file, err)
		}
		now = r.inventory.releases[file]
	}
	hooks, err := r.loadDeleteHooks(ctx, file)
	if err != nil {
		return r.noteStop(ctx, file, fmt.Errorf("reading its delete hooks: %w", err))
	}

	removeObjects := func(ctx context.Context) error {
		err := r.removeAll(ctx, slices.DeleteFunc(own, func(e entry) bool { return slices.Contains(statefulKinds, e.kind.Kind) }))
		if err == nil && r.results[file] != nil && r.results[file].Failed > 0 {
			return errReported
		}
		return err
	}
	dropHooks := func(ctx context.Context) error { return r.dropDeleteHooks(ctx, file) }
	steps := slices.Concat(r.hookSteps(hooks, "pre-"+removal, now), []step{removeObjects}, r.hookSteps(hooks, "post-"+removal, now), []step{dropHooks})
	if err := r.takeSteps(ctx, file, steps); err != nil {
		return err
	}

	if r.inventory.releases[file].step == finished {
		delete(r.inventory.releases, file)
		delete(r.waiting, file)
	}
	return nil
}

// beginRemoval starts a release's removal. Its delete hooks run only if its objects really go: an operator who keeps one, or has handed
// one over to another tool, does not want it uninstalled.
func (r *round) beginRemoval(ctx context.Context, file string, own []entry) error {
	for _, e := range own {
		live, _, err := r.live(ctx, e)
		if err != nil && !errors.Is(err, errGone) {
			return err
		}
		if err == nil && (!managed(live) || live.GetAnnotations()[Keep] == "true") {
			if err := r.dropDeleteHooks(ctx, file); err != nil {
				return err
			}
			break
		}
	}

	r.inventory.releases[file] = newProgress(r.inventory.releases[file].digest, removal)
	return nil
}
