package kubelet

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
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

func TestRemove(t *testing.T) {
	const (
		usual   = "kind: Pod\nmetadata: {name: web, namespace: kube-system}\n"
		overlay = "kind: Pod\nmetadata: {name: own, namespace: shop}\nspec: {terminationGracePeriodSeconds: 90}\n"
	)
	for name, c := range map[string]struct {
		manifest, pod, namespace string
		waits                    time.Duration
		want                     []string
	}{
		"the kubelet leaves it": {usual, "web-i-1", "kube-system", time.Minute, []string{"stop a0 within 30 s"}},
		"an overlay's pod":      {overlay, "own-i-1", "shop", time.Minute, []string{"stop a0 within 90 s"}},
		"a second attempt":      {"", "web-i-1", "kube-system", time.Minute, []string{"stop a0 within 30 s"}},
		"a damaged manifest":    {"kind: [", "web-i-1", "kube-system", time.Minute, []string{"stop a0 within 30 s"}},
		"the kubelet is quick":  {usual, "web-i-1", "kube-system", noticeWithin / 2, nil},
		"a longer name":         {usual, "web-events-i-1", "kube-system", time.Minute, nil},
		"another namespace":     {usual, "web-i-1", "shop", time.Minute, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMachine(t)
				if c.manifest != "" {
					m.write(podPath, c.manifest)
				}
				m.start("a", cri.ContainerState_CONTAINER_RUNNING, 0)
				m.sandboxes[0].Metadata.Name, m.sandboxes[0].Metadata.Namespace = c.pod, c.namespace

				stop, err := m.pods.Remove(t.Context(), m.want.Node, podPath)
				if err != nil {
					t.Fatal(err)
				}
				if _, err := m.pods.Host.Read(podPath); !errors.Is(err, fs.ErrNotExist) {
					t.Errorf("reading the manifest gives %v, want that it has gone", err)
				}
				time.Sleep(c.waits)
				stop()
				time.Sleep(time.Minute) // nothing may happen after stop

				if !slices.Equal(m.actions, c.want) {
					t.Errorf("the agent did %q, want %q", m.actions, c.want)
				}
			})
		})
	}
}
