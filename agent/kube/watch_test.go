package kube_test

import (
	"context"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"rekindle/agent/kube"
	"rekindle/agent/kube/kubetest"
)

func node(name, zone string) corev1.Node {
	return corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"zone": zone}}}
}

// heard records a follower's callbacks in order.
type heard struct {
	mu    sync.Mutex
	words []string
}

func (h *heard) say(word string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.words = append(h.words, word)
}

// expect checks and clears the recorded callbacks.
func (h *heard) expect(t *testing.T, want ...string) {
	t.Helper()
	synctest.Wait()
	h.mu.Lock()
	defer h.mu.Unlock()
	if !slices.Equal(h.words, want) {
		t.Errorf("heard %q, want %q", h.words, want)
	}
	h.words = nil
}

func TestFollow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, client := kubetest.New(t)
		ctx, stop := context.WithCancel(t.Context())
		var one, all heard
		go kube.Follow(ctx, client, kube.Nodes, "", "i-1", slog.New(slog.DiscardHandler), func(n *corev1.Node, err error) {
			switch {
			case err != nil:
				one.say("error")
			case n == nil:
				one.say("none")
			default:
				one.say(n.Labels["zone"])
			}
		})
		go kube.FollowAll(ctx, client, kube.Nodes, slog.New(slog.DiscardHandler), func(now map[string]*corev1.Node, err error) {
			if err != nil {
				all.say("error")
				return
			}
			all.say(strings.Join(slices.Sorted(maps.Keys(now)), " "))
		})
		one.expect(t, "none")
		all.expect(t, "")
		server.Put(t, "api/v1/nodes/i-1", node("i-1", "a"))
		server.Put(t, "api/v1/nodes/i-2", node("i-2", "a"))
		server.Put(t, "api/v1/nodes/i-1", node("i-1", "b"))
		one.expect(t, "a", "b")
		all.expect(t, "i-1", "i-1 i-2", "i-1 i-2")

		// Followers keep their state during an API server outage and catch up afterwards.
		server.Refuse(func(*http.Request) int { return http.StatusServiceUnavailable })
		server.Disconnect()
		time.Sleep(100 * time.Millisecond)
		one.expect(t, "error")
		all.expect(t, "error")
		server.Refuse(nil)
		if err := client.Delete(ctx, kube.Nodes, "", "i-1", metav1.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		one.expect(t, "none")
		all.expect(t, "i-2")
		stop()
		synctest.Wait()
	})
}

func TestOnlyAnUnseenDeletionIsALoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, client := kubetest.New(t)
		ctx, stop := context.WithCancel(t.Context())
		var losses heard
		go kube.FollowLoss(ctx, client, kube.Nodes, "", "i-1", slog.New(slog.DiscardHandler), func(*corev1.Node, error) {}, func() { losses.say("lost") })
		outage := func() {
			time.Sleep(time.Second)
			server.Refuse(func(*http.Request) int { return http.StatusServiceUnavailable })
			server.Disconnect()
			time.Sleep(100 * time.Millisecond)
			server.Refuse(nil)
		}

		for _, before := range []func(){func() { time.Sleep(time.Second) }, outage} {
			losses.expect(t)
			server.Put(t, "api/v1/nodes/i-1", node("i-1", "a"))
			before()
			if err := client.Delete(ctx, kube.Nodes, "", "i-1", metav1.DeleteOptions{}); err != nil {
				t.Fatal(err)
			}
			outage()
			time.Sleep(time.Second)
		}
		losses.expect(t, "lost")
		stop()
		synctest.Wait()
	})
}
