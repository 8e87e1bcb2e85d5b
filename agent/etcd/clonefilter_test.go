package etcd

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/restore"
)

func TestOnlyACloneGoesWithoutTheOriginalsResources(t *testing.T) {
	stored := func(object runtime.Object) string {
		return runtime.EncodeOrDie(protobuf.NewSerializer(nil, nil), object)
	}
	cleanup := metav1.ObjectMeta{Finalizers: []string{"service.kubernetes.io/load-balancer-cleanup"}}
	for key, c := range map[string]struct {
		value string
		goes  bool
	}{
		"services/specs/a/inside":          {value: stored(&corev1.Service{Spec: corev1.ServiceSpec{Type: "NodePort"}})},
		"services/specs/a/json":            {value: `{"spec": {"type": "ClusterIP"}}`},
		"services/specs/a/balanced":        {value: stored(&corev1.Service{Spec: corev1.ServiceSpec{Type: "LoadBalancer"}}), goes: true},
		"services/specs/a/was-balanced":    {value: stored(&corev1.Service{ObjectMeta: cleanup}), goes: true},
		"services/specs/a/encrypted":       {value: "k8s:enc:aescbc:v1:key:", goes: true},
		"ingress/a/nginx":                  {value: `{"spec": {"ingressClassName": "nginx"}}`},
		"ingress/a/alb":                    {value: `{"metadata": {"finalizers": ["group.ingress.k8s.aws/shop"]}}`, goes: true},
		"persistentvolumes/pvc-1":          {goes: true},
		"persistentvolumeclaims/a/bound":   {value: stored(&corev1.PersistentVolumeClaim{Spec: corev1.PersistentVolumeClaimSpec{VolumeName: "pvc-1"}})},
		"persistentvolumeclaims/a/pending": {value: stored(&corev1.PersistentVolumeClaim{}), goes: true},
		"deployments/a/web":                {value: "k8s\x00PORT"},
		"deployments/a/karpenter":          {value: "k8s\x00KARPENTER_SERVICE", goes: true},
		"deployments/a/of-unknown-form":    {value: "\x00k8s\x07", goes: true},
	} {
		for prefix, root := range map[string]string{"": "/registry/", "/prod": "/prod/", "/": "/"} {
			if got := leavesOut(Origin{Generation: 4, Clone: true, Prefix: prefix}, root+key, c.value); got != c.goes {
				t.Errorf("%s is left out: %t, want %t", root+key, got, c.goes)
			}
		}
		for name, origin := range map[string]Origin{"a restore": {}, "a failover": {Generation: 1004}, "a clone's own backup": {Generation: 3, Clone: true}} {
			if leavesOut(origin, "/registry/"+key, c.value) {
				t.Errorf("%s loses %s", name, key)
			}
		}
	}
}

// leavesOut judges a key in a backup of generation 4.
func leavesOut(origin Origin, key, value string) bool {
	return slices.ContainsFunc(origin.leftOut(backup.Entry{Generation: 4}), func(f restore.Filter) bool {
		return strings.HasPrefix(key, f.Prefix) && (f.Drops == nil || f.Drops([]byte(value)))
	})
}
