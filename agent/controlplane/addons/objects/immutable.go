package objects

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// assigned stands for a default that the cluster chooses.
const assigned = "?"

// immutable has, for each kind, the fields that the API server refuses to change, with their defaults
// in JSON (k8s.io/kubernetes, pkg/apis/*/validation). A Job is missing, because the masters replace it.
var immutable = map[string]map[string]string{
	"Deployment.apps": {"spec.selector": ""},
	"DaemonSet.apps":  {"spec.selector": ""},
	"ReplicaSet.apps": {"spec.selector": ""},
	"StatefulSet.apps": {
		"spec.selector": "", "spec.serviceName": "", "spec.volumeClaimTemplates": "",
		"spec.podManagementPolicy": `"OrderedReady"`,
	},

	"Service":       {"spec.clusterIP": assigned, "spec.loadBalancerClass": assigned},
	"Secret":        {"type": `"Opaque"`},
	"ResourceQuota": {"spec.scopes": ""},
	"PersistentVolumeClaim": {
		"spec.accessModes": "", "spec.storageClassName": assigned, "spec.volumeMode": `"Filesystem"`,
	},

	"RoleBinding.rbac.authorization.k8s.io":        {"roleRef.kind": "", "roleRef.name": ""},
	"ClusterRoleBinding.rbac.authorization.k8s.io": {"roleRef.name": ""},

	"StorageClass.storage.k8s.io": {
		"provisioner": "", "parameters": "", "reclaimPolicy": `"Delete"`, "volumeBindingMode": `"Immediate"`,
	},
	"CSIDriver.storage.k8s.io": {"spec.attachRequired": "true", "spec.volumeLifecycleModes": `["Persistent"]`},

	"PriorityClass.scheduling.k8s.io": {"value": "0", "preemptionPolicy": `"PreemptLowerPriority"`},
	"RuntimeClass.node.k8s.io":        {"handler": ""},
	"IngressClass.networking.k8s.io":  {"spec.controller": ""},

	"CustomResourceDefinition.apiextensions.k8s.io": {"spec.scope": "", "spec.names.kind": ""},
}

// sealed are the fields of a ConfigMap or a Secret that `immutable: true` fixes.
var sealed = map[string]string{"immutable": "", "data": "", "binaryData": "", "stringData": ""}

// ImmutableChanges returns the fields in which two versions of an object differ, although the API server
// lets nobody change them. It knows the built-in kinds that add-ons usually have.
func ImmutableChanges(was, next Object) (changed []string) {
	fields := map[string]string{}
	maps.Copy(fields, immutable[next.GroupVersionKind().GroupKind().String()])
	if was.GetAPIVersion() == "v1" && was.Object["immutable"] == true {
		maps.Copy(fields, sealed)
	}

	for _, field := range slices.Sorted(maps.Keys(fields)) {
		old, now := was.valueOr(field, fields[field]), next.valueOr(field, fields[field])
		if old != now && old != assigned && now != assigned {
			changed = append(changed, field)
		}
	}
	return changed
}

// valueOr returns a field in JSON, or its default if it is missing or empty.
func (o Object) valueOr(field, byDefault string) string {
	value, _, _ := unstructured.NestedFieldNoCopy(o.Object, strings.Split(field, ".")...)
	text, _ := json.Marshal(value) // it was decoded from JSON

	if slices.Contains([]string{"null", `""`, "[]", "{}"}, string(text)) {
		return byDefault
	}
	return string(text)
}
