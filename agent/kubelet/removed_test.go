package kubelet

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"
)

func (m *machine) StopContainer(_ context.Context, r *cri.StopContainerRequest, _ ...grpc.CallOption) (*cri.StopContainerResponse, error) {
	m.actions = append(m.actions, fmt.Sprintf("stop %s within %d s", r.ContainerId, r.Timeout))
	for _, c := range m.containers {
		if c.Id == r.ContainerId {
			c.State = cri.ContainerState_CONTAINER_EXITED
		}
	}
	return &cri.StopContainerResponse{}, nil
}

func TestEndRemoved(t *testing.T) {
	for name, c := range map[string]struct {
		pod, namespace string
		waits          time.Duration
		want           []string
	}{
		"the kubelet leaves it": {"web-i-1", "kube-system", time.Minute, []string{"stop a0 within 30 s"}},
		"the kubelet is quick":  {"web-i-1", "kube-system", noticeWithin / 2, nil},
		"a longer name":         {"web-events-i-1", "kube-system", time.Minute, nil},
		"another namespace":     {"web-i-1", "shop", time.Minute, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMachine(t)
				m.start("a", cri.ContainerState_CONTAINER_RUNNING, 0)
				m.sandboxes[0].Metadata.Name, m.sandboxes[0].Metadata.Namespace = c.pod, c.namespace
				ctx, cancel := context.WithTimeout(t.Context(), c.waits)
				defer cancel()

				m.pods.EndRemoved(ctx, m.want.Node, "web")
				if !slices.Equal(m.actions, c.want) {
					t.Errorf("the agent did %q, want %q", m.actions, c.want)
				}
			})
		})
	}
}
