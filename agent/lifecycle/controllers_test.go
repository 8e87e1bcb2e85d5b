package lifecycle

import (
	"context"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/kube"
	"rekindle/internal/sleep"
)

// taintWhenCordoned fakes Kubernetes' node lifecycle controller.
func (s *scene) taintWhenCordoned(ctx context.Context) {
	for sleep.For(ctx, 100*time.Millisecond) == nil {
		own, _, _ := s.OwnNode.Get()
		if own == nil || s.vacant.Load() || own.Spec.Unschedulable == (len(own.Spec.Taints) > 0) {
			continue
		}
		var taints []corev1.Taint
		if own.Spec.Unschedulable {
			taints = []corev1.Taint{{Key: corev1.TaintNodeUnschedulable, Effect: corev1.TaintEffectNoSchedule}}
		}
		_ = s.client.Patch(ctx, kube.Nodes, "", own.Name, object{"spec": object{"taints": taints}}, "") // the next round retries
	}
}

// No pod is evicted while the controller manager elects a leader. If it never gets one, the drain goes ahead.
func TestDrainAwaitsControllers(t *testing.T) {
	for _, elected := range []bool{true, false} {
		play(t, hooks, func(s *scene) {
			s.vacant.Store(true)
			s.set(groupKey, "Terminated")
			time.Sleep(20 * time.Second)
			s.want("without a leader", s.state(), "true free guarded")
			s.vacant.Store(!elected)
			if !elected {
				time.Sleep(20 * time.Second)
			}
			time.Sleep(time.Second)
			s.want("afterwards", s.state(), "true")
		})
	}
}

// A short drain keeps half of its time for evictions.
func TestShortDrainWithoutControllers(t *testing.T) {
	short := hooks
	short.Drain = 20 * time.Second
	play(t, short, func(s *scene) {
		s.vacant.Store(true)
		s.set(groupKey, "Terminated")
		time.Sleep(short.Drain)
		s.want("the Node", s.state(), "true")
	})
}
