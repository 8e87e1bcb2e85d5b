package addons

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"rekindle/agent/status"
)

// defaultWebhookSeconds is the default of a webhook's timeoutSeconds. With more, the agent's request
// may end first, and its error then names no webhook.
const defaultWebhookSeconds = 10

// errUnblocked ends a round that has changed what blocked it, so that it can start again.
var errUnblocked = errors.New("a webhook or an admission policy has just been changed")

// isAdmission reports whether a kind is a webhook configuration, an admission policy or its binding.
// The API server exempts these kinds from all webhooks and policies (k8s.io/apiserver,
// IsExemptAdmissionConfigurationResource), so they can always be changed.
func isAdmission(kind schema.GroupVersionKind) bool {
	return kind.Group == "admissionregistration.k8s.io"
}

// Unblock corrects or removes the add-ons' webhooks and policies that have caused an error, as want
// says. It writes nothing else, so a master may call it without the lease.
func (rec *Reconciler) Unblock(ctx context.Context, want Wanted, cause error) error {
	r, err := rec.begin(ctx, want)
	if err == nil {
		err = r.unblock(ctx, cause)
	}
	if errors.Is(err, errUnblocked) {
		return nil
	}
	return err
}

// unblock corrects or removes the webhooks and policies that have caused an error, even if the rest of
// their add-on is refused. It returns errUnblocked if that has changed anything. The others keep their
// place in the round, because a new configuration may need the new pods.
func (r *round) unblock(ctx context.Context, cause error) error {
	if cause == nil || ctx.Err() != nil {
		return ctx.Err()
	}

	var result error
	for _, e := range r.inventory.sorted() {
		if !isAdmission(e.kind) || r.stops[addonOf(e.file)].state == status.AddonSuspended {
			continue
		}

		changed, err := r.unblockOne(ctx, e, cause)
		if err != nil && !errors.Is(err, errGone) {
			r.logger.Warn("cannot correct an add-on's webhook or policy", "object", e.String(), "error", err)
		}
		if changed {
			result = errUnblocked
		}
	}
	return result
}

func (r *round) unblockOne(ctx context.Context, e entry, cause error) (changed bool, err error) {
	live, served, err := r.live(ctx, e)
	if err != nil || !blocks(live, cause) {
		return false, err
	}

	at := slices.IndexFunc(r.all, func(o *object) bool {
		return o.GroupVersionKind().GroupKind() == e.kind.GroupKind() && o.GetName() == e.name
	})
	if at >= 0 {
		return r.correct(ctx, r.all[at], live)
	}

	mayBeWanted := r.whyStoreObjectsStay() != "" || r.isHeld(e.file)
	if mayBeWanted || !managed(live) || Kept(live.GetAnnotations()) {
		return false, nil
	}
	err = r.delete(ctx, e, served, live)
	return err == nil, err
}

// correct applies a webhook configuration, a policy or a binding, if more than its metadata differs.
func (r *round) correct(ctx context.Context, o *object, live *unstructured.Unstructured) (bool, error) {
	if err := r.place(ctx, o); err != nil {
		return false, err
	}
	next, _, err := o.send(ctx, r.client.DryRun())
	if err != nil {
		return false, err
	}

	same := func(field string) bool { return reflect.DeepEqual(live.Object[field], next.Object[field]) }
	if same("webhooks") && same("spec") {
		return false, nil
	}

	r.logger.Info("correcting an add-on's webhook or policy first", "object", o.String(), "file", o.File)
	err = r.applyOne(ctx, o)
	return err == nil, err
}

// blocks reports whether an error comes from a webhook configuration, a policy or a binding.
func blocks(admission *unstructured.Unstructured, cause error) bool {
	text := cause.Error()
	webhooks, isWebhook := admission.Object["webhooks"].([]any)
	if !isWebhook {
		name := admission.GetName()
		isNamed := strings.Contains(text, "'"+name+"'") || strings.Contains(text, `"`+name+`"`)
		return isNamed && isByAdmission(cause)
	}

	return slices.ContainsFunc(webhooks, func(item any) bool {
		webhook, _ := item.(map[string]any)
		name, _ := webhook["name"].(string)
		seconds, _ := webhook["timeoutSeconds"].(int64)

		outlasts := seconds > defaultWebhookSeconds && strings.Contains(text, context.DeadlineExceeded.Error())
		return outlasts || strings.Contains(text, `webhook "`+name+`"`)
	})
}

// isByAdmission reports whether an error names a webhook or a policy.
func isByAdmission(err error) bool {
	return strings.Contains(err.Error(), `webhook "`) || strings.Contains(err.Error(), "denied request")
}

// mayBeByAdmission is isByAdmission, but includes a request that a slow webhook may have outlasted.
func mayBeByAdmission(err error) bool {
	return isByAdmission(err) || errors.Is(err, context.DeadlineExceeded)
}
