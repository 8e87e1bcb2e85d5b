package undelete

import (
	"encoding/json"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// adopted reports whether an object's controller may not have made it, and so may not be able to make it again. Cluster API, for one,
// adopts objects that people apply. The evidence is managedFields: the manager that set the controller must also have written the
// content. Without that record, only pods and what Kubernetes' own controllers own count as made.
func adopted(o *Object, controller *metav1.OwnerReference) bool {
	shares := map[string]share{}
	for _, entry := range o.Stored.GetManagedFields() {
		if entry.Subresource == "" && entry.FieldsV1 != nil {
			shares[entry.Manager] = shares[entry.Manager].with(entry, controller)
		}
	}

	var own, other share
	for _, s := range shares {
		if s.controls {
			own.controls, own.fields = true, own.fields+s.fields
		} else {
			other.declares, other.fields = other.declares || s.declares, max(other.fields, s.fields)
		}
	}
	if !own.controls {
		return o.Type != pods && isCustom(controller)
	}
	return other.declares || other.fields >= own.fields
}

// share is what one manager has written of an object.
type share struct {
	controls bool // it has set the controller
	declares bool // it has applied content, or created the spec; an autoscaler or `kubectl edit` does neither
	fields   int  // of the content, which is all but metadata and status
}

func (s share) with(entry metav1.ManagedFieldsEntry, controller *metav1.OwnerReference) share {
	var fields map[string]any
	if data, err := entry.FieldsV1.MarshalJSON(); err != nil || json.Unmarshal(data, &fields) != nil {
		return s
	}

	metadata, _ := fields["f:metadata"].(map[string]any)
	owners, _ := metadata["f:ownerReferences"].(map[string]any)
	s.controls = s.controls || owners[`k:{"uid":"`+string(controller.UID)+`"}`] != nil

	delete(fields, "f:metadata")
	delete(fields, "f:status")
	spec, _ := fields["f:spec"].(map[string]any)
	applied := entry.Operation == metav1.ManagedFieldsOperationApply && len(fields) > 0
	s.declares = s.declares || applied || spec["."] != nil
	s.fields += countFields(fields)
	return s
}

func countFields(fields map[string]any) (n int) {
	for _, value := range fields {
		below, _ := value.(map[string]any)
		n += 1 + countFields(below)
	}
	return n
}

// isCustom reports whether an owner extends the API. The groups of Kubernetes' own controllers have no dot.
func isCustom(owner *metav1.OwnerReference) bool { return strings.Contains(owner.APIVersion, ".") }
