package nodecontroller

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"rekindle/agent/kube/kubetest"
)

// A drain reports why each remaining pod is still there.
func TestDrainNamesPods(t *testing.T) {
	server, client := kubetest.New(t)
	server.Put(t, "api/v1/namespaces/default/pods/guarded", corev1.Pod{Spec: corev1.PodSpec{NodeName: "i-1"}})
	ending := corev1.Pod{Spec: corev1.PodSpec{NodeName: "i-1"}}
	ending.DeletionTimestamp = &metav1.Time{Time: time.Now()}
	server.Put(t, "api/v1/namespaces/default/pods/endless", ending)
	server.Refuse(func(r *http.Request) int {
		if strings.HasSuffix(r.URL.Path, "/guarded/eviction") {
			return http.StatusTooManyRequests
		}
		return 0
	})
	left := Drain(t.Context(), client, "i-1")
	if !strings.HasPrefix(left, "pod default/guarded: ") || !strings.HasSuffix(left, "; pod default/endless has not ended yet") {
		t.Errorf("left: %q", left)
	}
}

// Evictions run concurrently, because a webhook may delay each one and a spot instance terminates two minutes after its notice.
func TestDrainEvictsTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, client := kubetest.New(t)
		for n := range 20 {
			server.Put(t, fmt.Sprintf("api/v1/namespaces/default/pods/web-%d", n), corev1.Pod{Spec: corev1.PodSpec{NodeName: "i-1"}})
		}
		server.Refuse(func(r *http.Request) int {
			if strings.HasSuffix(r.URL.Path, "/eviction") {
				time.Sleep(10 * time.Second)
			}
			return 0
		})
		began := time.Now()
		Drain(t.Context(), client, "i-1")
		if took := time.Since(began); took > 15*time.Second {
			t.Errorf("20 pods are evicted after %s", took)
		}
	})
}
