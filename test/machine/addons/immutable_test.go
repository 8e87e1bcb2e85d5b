//go:build kubernetes

package addons

import (
	"fmt"
	"regexp"
	"strings"

	"rekindle/agent/controlplane/addons/objects"
)

// immutableFields compares the preview's table with the API server. In each text, «a|b» is the old and
// the new value.
func immutableFields(c *cluster) {
	const (
		selector = "selector: {matchLabels: {app: «a|b»}}, template: {metadata: {labels: {app: «a|b»}}, " + pod
		constant = "selector: {matchLabels: {app: a}}, template: {metadata: {labels: {app: a}}, " + pod
		claim    = "resources: {requests: {storage: 1Gi}}"
		rbac     = "rbac.authorization.k8s.io/v1"
		storage  = "storage.k8s.io/v1"
	)
	for i, test := range []struct {
		version, kind, fields string
		isRefused             bool
	}{
		{"apps/v1", "Deployment", "spec: {" + selector + "}", true},
		{"apps/v1", "ReplicaSet", "spec: {" + selector + "}", true},
		{"apps/v1", "StatefulSet", "spec: {" + selector + "}", true},
		{"apps/v1", "StatefulSet", "spec: {serviceName: «a|b», " + constant + "}", true},
		{"apps/v1", "StatefulSet", "spec: {«|podManagementPolicy: Parallel,» " + constant + "}", true},
		{"apps/v1", "StatefulSet", "spec: {«|podManagementPolicy: OrderedReady,» " + constant + "}", false},
		{"apps/v1", "StatefulSet", "spec: {«|volumeClaimTemplates: [{metadata: {name: a}, " +
			"spec: {accessModes: [ReadWriteOnce], " + claim + "}}],» " + constant + "}", true},
		{"v1", "Service", "spec: {selector: {a: b}, ports: [{port: 1}], clusterIP: «None|100.64.0.77»}", true},
		{"v1", "Service", "spec: {ports: [{port: 1}], «clusterIP: 100.64.0.78|»}", false},
		{"v1", "Service", "spec: {ports: [{port: 1}], type: LoadBalancer, loadBalancerClass: «a|b»}", true},
		{"v1", "Secret", "«|type: example.org/a»", true},
		{"v1", "Secret", "«|type: Opaque»", false},
		{"v1", "Secret", "immutable: true, stringData: {a: «a|b»}", true},
		{"v1", "ConfigMap", "immutable: true, data: {a: «a|b»}", true},
		{"v1", "ConfigMap", "«|immutable: true,» data: {a: «a|b»}", false},
		{"v1", "ResourceQuota", "spec: {scopes: [«Terminating|NotTerminating»]}", true},
		{"v1", "PersistentVolumeClaim", "spec: {accessModes: [«ReadWriteOnce|ReadWriteMany»], " + claim + "}", true},
		{"v1", "PersistentVolumeClaim", "spec: {accessModes: [ReadWriteOnce], storageClassName: «a|b», " + claim + "}", true},
		{rbac, "RoleBinding", "roleRef: {kind: «Role|ClusterRole», name: a}", true},
		{rbac, "ClusterRoleBinding", "roleRef: {kind: ClusterRole, name: «a|b»}", true},
		{storage, "StorageClass", "provisioner: «a|b»", true},
		{storage, "StorageClass", "provisioner: a, parameters: {type: «gp2|gp3»}", true},
		{storage, "StorageClass", "provisioner: a, «|reclaimPolicy: Retain»", true},
		{storage, "StorageClass", "provisioner: a, «|reclaimPolicy: Delete, volumeBindingMode: Immediate»", false},
		{storage, "CSIDriver", "spec: {«|attachRequired: false»}", true},
		{storage, "CSIDriver", "spec: {«|attachRequired: true, volumeLifecycleModes: [Persistent]»}", false},
		{"scheduling.k8s.io/v1", "PriorityClass", "value: «1|2»", true},
		{"node.k8s.io/v1", "RuntimeClass", "handler: «a|b»", true},
		{"networking.k8s.io/v1", "IngressClass", "spec: {controller: example.org/«a|b»}", true},
	} {
		text := fmt.Sprintf("{apiVersion: %s, kind: %s, metadata: {name: case-%d}, %s}", test.version, test.kind, i, test.fields)
		was, next := alternatives.ReplaceAllString(text, "$1"), alternatives.ReplaceAllString(text, "$2")

		c.apply(was)
		answer := c.round(published(next))[appFile].Error
		named := objects.ImmutableChanges(objects.Object{Unstructured: c.parse(was)}, objects.Object{Unstructured: c.parse(next)})

		hasRemedy := strings.Contains(answer, "keep the old value")
		if (answer != "") != test.isRefused || hasRemedy != test.isRefused || (len(named) > 0) != test.isRefused {
			c.Errorf("%s: the preview names %q, and the masters say %q; want it refused: %t", text, named, answer, test.isRefused)
		}
	}
}

const pod = "spec: {containers: [{name: a, image: a}]}}"

var alternatives = regexp.MustCompile(`«(.*?)\|(.*?)»`)
