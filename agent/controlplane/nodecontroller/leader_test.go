package nodecontroller

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"rekindle/agent/kube"
	"rekindle/agent/kube/kubetest"
	"rekindle/agent/node"
)

// A master whose Node was deleted restores its label once the kubelet registers a new Node.
func TestLabelMasterAgain(t *testing.T) {
	server, patched := kubetest.NewServer(), make(chan string, 2)
	server.Refuse(func(r *http.Request) int {
		if r.Method == http.MethodPatch {
			patched <- r.URL.Path
		}
		return 0
	})
	listens := httptest.NewServer(server)
	defer listens.Close()
	b := node.New(t.TempDir(), "v1", nil, slog.New(slog.DiscardHandler), false)
	config := "clusters: [{name: c, cluster: {server: '" + listens.URL + "'}}]\ncontexts: [{name: c, context: {cluster: c}}]\ncurrent-context: c\n"
	if err := node.WriteDurably(t.Context(), b.Host, kube.AdminConfig, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	var labelling sync.WaitGroup
	defer labelling.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	labelling.Go(func() { LabelMaster(ctx, b, node.API{}) })
	for _, uid := range []types.UID{"first", "second"} {
		own := corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "i-1", UID: uid}}
		server.Put(t, "api/v1/nodes/i-1", own)
		b.OwnNode.Set(nil, nil)
		b.OwnNode.Set(&own, nil)
		select {
		case <-patched:
		case <-time.After(time.Minute):
			t.Fatalf("the %s Node gets no label", uid)
		}
	}
}
