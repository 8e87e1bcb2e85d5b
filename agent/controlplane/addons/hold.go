package addons

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/kube"
)

// newClusterAge is the age up to which a cluster counts as new in the first round. That round runs seconds after the API server starts;
// an hour leaves time to repair a boot.
const newClusterAge = time.Hour

const heldNote = "not applied: the store had this file before the cluster had add-ons. To have it applied: " +
	`kubectl -n kube-system patch configmap rekindle-addons --type merge -p '{"data":{"held":""}}'`

// hold determines which files in the store are held back. A cluster that predates add-on support may have files under addons/ that were
// never meant to be applied, or that are older than what operators have applied since. The first round records their names; files added
// later are applied.
func (r *round) hold(ctx context.Context) error {
	if r.inventory.held == nil {
		system, err := kube.Get[corev1.Namespace](ctx, r.client, kube.Namespaces, "", Namespace)
		if err != nil {
			return fmt.Errorf("cluster age: %w", err)
		}
		predates := time.Since(system.CreationTimestamp.Time) > newClusterAge
		if predates && r.want.MovedIn != nil {
			movedIn, err := r.want.MovedIn(ctx)
			if err != nil {
				return fmt.Errorf("whether the cluster has moved in: %w", err)
			}
			predates = !movedIn
		}

		var files []string
		if predates {
			for _, f := range r.want.Files {
				if builtin(f.Name) == "" {
					files = append(files, f.Name)
				}
			}
			if r.want.Partial != nil && !errors.Is(r.want.Partial, ErrNone) {
				r.held = files // there may be more: the next round decides
				return nil
			}
		}
		held := strings.Join(files, "\n")
		r.inventory.held = &held
	}
	r.held = strings.Split(*r.inventory.held, "\n")
	return nil
}

// isHeld reports whether a file is held back. The objects of a chart or a kustomization are held with the files that they come from.
func (r *round) isHeld(file string) bool {
	dir, name := path.Split(file)
	return slices.ContainsFunc(r.held, func(held string) bool { return held == file || name == Rendered && strings.HasPrefix(held, dir) })
}
