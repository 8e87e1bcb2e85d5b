package addons

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"rekindle/agent/controlplane/addons/objects"
	"rekindle/agent/kube"
)

// judge refuses an object whose dry run has failed, unless its own add-on may remove the cause.
func (r *round) judge(o *object) {
	lacksDefinition := lacksKind(o.missing) || strings.Contains(o.missing.Error(), "not declared in schema")
	if lacksDefinition && r.hasHooksBefore(o) {
		o.afterHooks = true
		return
	}
	r.judgeNow(o)
}

// judgeNow is judge for an object that waits for no hook.
func (r *round) judgeNow(o *object) {
	// Admission looks up a Pod's account, PriorityClass and RuntimeClass.
	lacksReference := o.GetKind() == "Pod" && apierrors.IsForbidden(o.missing) &&
		strings.Contains(o.missing.Error(), " found")
	mayBringService := !r.isInService(o) || r.callsOwnWebhook(o)

	lacksAnswer := lacksKind(o.missing) || lacksService(o.missing)
	if lacksReference || lacksAnswer && mayBringService {
		return
	}
	r.refuse(o, o.missing)
}

// hasHooksBefore reports whether hooks run before an object is applied. They may install CRDs.
func (r *round) hasHooksBefore(of *object) bool {
	return slices.ContainsFunc(r.all, func(o *object) bool {
		events := o.Hook().Events
		isBefore := slices.Contains(events, "pre-"+install) || slices.Contains(events, "pre-"+upgrade)
		return isBefore && o.File == of.File
	})
}

// isInService reports whether an object's add-on is installed, and none of its workloads is down.
// Otherwise the change may be what brings a webhook, an operator or the pod network back.
func (r *round) isInService(of *object) bool {
	addon := of.addon()
	if e, known := r.inventory.find(of); known {
		addon = addonOf(e.file)
	}

	down, installed := r.down[addon]
	return installed && !down
}

// callsOwnWebhook reports whether an object's error names a webhook of its own add-on.
func (r *round) callsOwnWebhook(of *object) bool {
	return slices.ContainsFunc(r.objects, func(o *object) bool {
		return o.addon() == of.addon() && isAdmission(o.GroupVersionKind()) && blocks(o.Unstructured, of.missing)
	})
}

func lacksKind(err error) bool { return errors.Is(err, kube.ErrNoKind) || apierrors.IsNotFound(err) }

// lacksService reports whether a request has failed because a webhook or an aggregated API is down.
func lacksService(err error) bool {
	if err == nil {
		return false
	}
	return apierrors.IsServiceUnavailable(err) || strings.Contains(err.Error(), "failed calling webhook") ||
		strings.Contains(err.Error(), "conversion webhook for")
}

// refuse records why an object cannot be applied, and stops its add-on.
func (r *round) refuse(o *object, err error) {
	fixed := immutableFields(err)
	switch {
	case len(fixed) > 0: // the API server's text repeats the values, and can be too long for the status
		err = errors.New(CannotChange(o.Object, fixed))
	case errors.Is(err, kube.ErrNoKind):
		err = fmt.Errorf("%w: install its CRD, or, if this add-on's pods do that, "+
			"move the object to another add-on", err)
	}

	r.fail(o, fmt.Errorf("%w (%s stays as it is)", err, o.addon()))
	r.stopFailed(o.File)
}

// isImmutable matches the ways in which the API server says that a field cannot change.
var isImmutable = regexp.MustCompile(`is immutable|(cannot|may not) (be )?change|updates to .* are forbidden`)

// immutableFields returns the fields that an error calls immutable.
func immutableFields(err error) (fields []string) {
	var answer apierrors.APIStatus
	if !errors.As(err, &answer) || answer.Status().Details == nil {
		return nil
	}

	for _, cause := range answer.Status().Details.Causes {
		if cause.Field != "" && isImmutable.MatchString(cause.Message) {
			fields = append(fields, cause.Field)
		}
	}
	return fields
}

// CannotChange says what to do about an object whose immutable fields have changed.
func CannotChange(o objects.Object, fields []string) string {
	text := strings.Join(fields, " and ") + " cannot change: keep the old value, or give the object a new name"
	if NeverDeleted(o.GetKind()) {
		return text
	}

	remove := kubectl("delete", o.GroupVersionKind().GroupKind(), o.GetNamespace(), o.GetName())
	return text + "; or, if it may be missing for a minute, run `" + remove + "` once the masters report this"
}
