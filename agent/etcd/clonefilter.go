package etcd

import (
	"bytes"
	"encoding/json"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"rekindle/agent/etcd/restore"
	"rekindle/internal/stored"
)

// originalsOnly selects the objects that a clone goes without, because they stand for the original's load balancers, volumes and
// instances. The clone's controllers would take those over, and delete them with the objects. If such an object cannot be read, it goes.
var originalsOnly = []restore.Filter{
	{Prefix: "/registry/services/specs/", Drops: hasLoadBalancer},
	{Prefix: "/registry/ingress/", Drops: mentions("ingress.k8s.aws/", "alb.ingress.kubernetes.io/")},
	{Prefix: "/registry/gateway.networking.k8s.io/gateways/", Drops: mentions("gateway.k8s.aws/")},
	{Prefix: "/registry/elbv2.k8s.aws/targetgroupbindings/"},
	{Prefix: "/registry/persistentvolumes/"},
	{Prefix: "/registry/persistentvolumeclaims/", Drops: awaitsVolume},
	{Prefix: "/registry/snapshot.storage.k8s.io/volumesnapshots/"},
	{Prefix: "/registry/snapshot.storage.k8s.io/volumesnapshotcontents/"},
	{Prefix: "/registry/karpenter.sh/nodeclaims/"},
	{Prefix: "/registry/deployments/", Drops: isKarpenter},
	{Prefix: "/registry/replicasets/", Drops: isKarpenter},
	{Prefix: "/registry/pods/", Drops: isKarpenter},
}

// isKarpenter knows the controller by a variable that its chart sets. It terminates its cluster's instances that have no NodeClaim.
// Encrypted workloads stay, or the clone would have none.
func isKarpenter(value []byte) bool {
	return !bytes.HasPrefix(value, []byte("k8s:enc:")) && mentions("KARPENTER_SERVICE")(value)
}

// loadBalancerFinalizers stay on a Service of any type until cloud-provider-aws or the AWS Load Balancer Controller has deleted its balancer.
var loadBalancerFinalizers = []string{"service.kubernetes.io/load-balancer-cleanup", "service.k8s.aws/resources"}

// hasLoadBalancer judges a Service. cloud-provider-aws finds a balancer by the Service's UID alone.
func hasLoadBalancer(value []byte) bool {
	var service corev1.Service
	if decodeObject(value, &service) != nil || service.Spec.Type == corev1.ServiceTypeLoadBalancer {
		return true
	}
	return slices.ContainsFunc(service.Finalizers, func(name string) bool { return slices.Contains(loadBalancerFinalizers, name) })
}

// awaitsVolume judges a claim. A new volume is named after the claim's UID, so both clusters would get the same one.
func awaitsVolume(value []byte) bool {
	var claim corev1.PersistentVolumeClaim
	return decodeObject(value, &claim) != nil || claim.Spec.VolumeName == ""
}

// mentions selects the objects with one of a controller's finalizers or annotations, in any encoding, and those that cannot be read.
func mentions(names ...string) func([]byte) bool {
	return func(value []byte) bool {
		object, err := stored.Object(value)
		return err != nil || slices.ContainsFunc(names, func(name string) bool { return bytes.Contains(object, []byte(name)) })
	}
}

// decodeObject reads an object as the API server stores it: in protobuf, or in JSON.
func decodeObject(value []byte, into interface{ Unmarshal([]byte) error }) error {
	value, err := stored.Object(value)
	if err != nil {
		return err
	}
	wrapped, isProtobuf := bytes.CutPrefix(value, []byte("k8s\x00"))
	if !isProtobuf {
		return json.Unmarshal(value, into)
	}

	var envelope runtime.Unknown
	if err := envelope.Unmarshal(wrapped); err != nil {
		return err
	}
	return into.Unmarshal(envelope.Raw)
}
