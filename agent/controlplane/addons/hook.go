package addons

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"rekindle/agent/kube"
	"rekindle/internal/sleep"
)

// runAnnotation names the action and the event for which a hook's object was created.
const runAnnotation = "rekindle/hook-run"

// hookPatience is how long a hook may run before it causes a warning. Helm gives up after five minutes, but a new cluster may have no
// node for it yet.
const hookPatience = 15 * time.Minute

// hookSteps returns the steps of one event: its hooks in Helm's order, and then the deletion of those that ask for it.
func (r *round) hookSteps(all []*object, event string, of progress) (steps []step) {
	hooks := slices.DeleteFunc(slices.Clone(all), func(o *object) bool { return !slices.Contains(o.Hook().Events, event) })
	slices.SortStableFunc(hooks, func(a, b *object) int {
		// Helm sorts by kind too, which puts Pods and Jobs after their accounts and roles.
		return cmp.Or(cmp.Compare(a.Hook().Weight, b.Hook().Weight), cmp.Compare(a.rank(), b.rank()), cmp.Compare(a.GetName(), b.GetName()))
	})

	for _, o := range hooks {
		steps = append(steps, func(ctx context.Context) error {
			if err := r.awaitHook(ctx, o, of.run+"/"+event); err != nil {
				return fmt.Errorf("%s hook %s: %w", event, o, err)
			}
			return nil
		})
	}
	return append(steps, func(ctx context.Context) error { return r.cleanUp(ctx, hooks) })
}

// runs reports whether a hook is a workload, whose end the next step waits for.
func (o *object) runs() bool {
	kind := o.GroupVersionKind()
	return kind.Kind == "Job" && kind.Group == "batch" || kind.Kind == "Pod" && kind.Group == ""
}

func (o *object) rank() int {
	if o.runs() {
		return 1
	}
	return 0
}

// awaitHook runs a hook, and waits for it as long as a round may.
func (r *round) awaitHook(ctx context.Context, o *object, run string) error {
	for end := time.Now().Add(dependencyTimeout); ; {
		err := r.runHook(ctx, o, run)
		if !errors.Is(err, errRunning) || !time.Now().Before(end) {
			return err
		}
		if err := sleep.For(ctx, dependencyPollInterval); err != nil {
			return err
		}
	}
}

// runHook creates the hook's object for this run, in place of an earlier run's, and returns its outcome.
func (r *round) runHook(ctx context.Context, o *object, run string) error {
	live, err := r.liveObject(ctx, o)
	switch {
	case err != nil:
		return err
	case live != nil && live.GetAnnotations()[runAnnotation] == run:
		return outcome(o, live)
	case live != nil && o.runs(): // a Job's template cannot be changed
		return cmp.Or(r.deleteHook(ctx, o, live), errRunning)
	}

	wanted := o.DeepCopy()
	if err := unstructured.SetNestedField(wanted.Object, run, "metadata", "annotations", runAnnotation); err != nil {
		return err
	}
	if o.runs() {
		unstructured.RemoveNestedField(wanted.Object, "spec", "ttlSecondsAfterFinished") // its outcome must stay until it is recorded
	}
	if err := r.ensureNamespace(ctx, o); err != nil {
		return err
	}
	if live, err = r.client.Apply(ctx, o.kind.resource, wanted, Manager, true); err != nil {
		return err
	}
	return outcome(o, live)
}

// liveObject returns the object as it is in the cluster, or nil.
func (r *round) liveObject(ctx context.Context, o *object) (*unstructured.Unstructured, error) {
	if err := r.place(ctx, o); err != nil {
		return nil, err
	}
	live, err := r.get(ctx, o.kind, o.GetNamespace(), o.GetName())
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	return live, err
}

// outcome returns nil once a hook has succeeded.
func outcome(o *object, live *unstructured.Unstructured) error {
	phase, _, _ := unstructured.NestedString(live.Object, "status", "phase")
	created := live.GetCreationTimestamp()
	switch {
	case !o.runs(), phase == "Succeeded", hasCondition(live, "Complete"):
		return nil
	case phase == "Failed", hasCondition(live, "Failed"):
		return errors.New("it has failed: read its log, then delete it to run it again, or publish a corrected file")
	case !created.IsZero() && time.Since(created.Time) > hookPatience:
		return fmt.Errorf("it has not ended after %s, and the file waits for it: see `kubectl describe`", hookPatience)
	}
	return fmt.Errorf("it %w", errRunning)
}

func hasCondition(live *unstructured.Unstructured, name string) bool {
	conditions, _, _ := unstructured.NestedSlice(live.Object, "status", "conditions")
	return slices.ContainsFunc(conditions, func(item any) bool {
		condition, _ := item.(map[string]any)
		return condition["type"] == name && condition["status"] == "True"
	})
}

// cleanUp deletes the hooks that ask for it with hook-succeeded or with a time to live. Objects that hold data stay.
func (r *round) cleanUp(ctx context.Context, hooks []*object) error {
	for _, o := range slices.Backward(hooks) {
		_, expires, _ := unstructured.NestedFieldNoCopy(o.Object.Object, "spec", "ttlSecondsAfterFinished")
		wanted := o.Hook().DeleteWhenDone || o.runs() && expires
		if !wanted || slices.Contains(statefulKinds, o.GetKind()) {
			continue
		}

		live, err := r.liveObject(ctx, o)
		if err == nil && live != nil {
			err = r.deleteHook(ctx, o, live)
		}
		if err != nil {
			return fmt.Errorf("hook %s: removing it: %w", o, err)
		}
	}
	return nil
}

func (r *round) deleteHook(ctx context.Context, o *object, live *unstructured.Unstructured) error {
	err := r.client.Delete(ctx, o.kind.resource, o.GetNamespace(), o.GetName(), kube.OnlyUID(live.GetUID()))
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}
