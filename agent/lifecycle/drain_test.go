package lifecycle

import (
	"net/http"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"rekindle/agent/kube"
)

// excludes returns the value of the label that excludes the Node from load balancers.
func (s *scene) excludes() string {
	s.Helper()
	n, err := kube.Get[corev1.Node](s.Context(), s.client, kube.Nodes, "", "i-1")
	if err != nil {
		s.Fatal(err)
	}
	return n.Labels[corev1.LabelNodeExcludeBalancers]
}

// Even without pods, an instance keeps serving until load balancers have deregistered it.
func TestLoadBalancers(t *testing.T) {
	play(t, hooks, func(s *scene) {
		s.Recorder.Ready()
		time.Sleep(time.Minute)
		s.want("before", s.excludes(), "")
		for _, pod := range []string{"free", "guarded"} {
			if err := s.client.Delete(s.Context(), kube.Pods, "default", pod, metav1.DeleteOptions{}); err != nil {
				t.Fatal(err)
			}
		}
		s.actions()
		s.set(groupKey, "Terminated")
		time.Sleep(balancerDelay - time.Second)
		s.want("the label", s.excludes(), excluded)
		if heard := s.actions(); strings.Contains(heard, "Complete") {
			t.Errorf("the instance may end after %s: %s", balancerDelay-time.Second, heard)
		}
		time.Sleep(balancerDelay)
		if heard := s.actions(); !strings.HasSuffix(heard, "CompleteLifecycleAction minions down") {
			t.Errorf("actions: %s", heard)
		}
		s.set(groupKey, "InService")
		time.Sleep(time.Minute)
		s.want("the notice was withdrawn", s.excludes(), "")
	})
}

func TestLoadBalancersGetTheirTimeAfterAnOutageOfTheAPI(t *testing.T) {
	for _, outage := range []time.Duration{12 * time.Second, time.Minute, 5 * time.Minute} {
		play(t, hooks, func(s *scene) {
			s.Recorder.Ready()
			time.Sleep(time.Minute)
			s.actions()
			returns := time.Now().Add(pollInterval + outage)
			s.server.Refuse(func(r *http.Request) int {
				if r.Method == http.MethodPatch && time.Now().Before(returns) {
					return http.StatusInternalServerError
				}
				return 0
			})

			s.set(groupKey, "Terminated")
			for s.excludes() == "" && time.Since(returns) < time.Minute {
				time.Sleep(time.Second)
			}
			s.want("the label", s.excludes(), excluded)
			time.Sleep(balancerDelay * 2 / 3)
			if heard := s.actions(); strings.Contains(heard, "Complete") {
				t.Errorf("after an outage of %s, the instance may end too soon after its label: %s", outage, heard)
			}
		})
	}
}

// A Node that was already excluded from load balancers stays excluded when a notice is withdrawn.
func TestExcludedBefore(t *testing.T) {
	play(t, hooks, func(s *scene) {
		s.Recorder.Ready()
		label := object{"metadata": object{"labels": object{corev1.LabelNodeExcludeBalancers: "true"}}}
		if err := s.client.Patch(s.Context(), kube.Nodes, "", "i-1", label, ""); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		s.set(groupKey, "Terminated")
		time.Sleep(time.Minute)
		s.set(groupKey, "InService")
		time.Sleep(time.Minute)
		s.want("the label", s.excludes(), "true")
		s.want("the Node", s.state(), "false")
	})
}
