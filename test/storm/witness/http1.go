package witness

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
)

// errCrossed marks a request that has crossed the end of its HTTP/1.1 connection, and has had no effect. HTTP/1.1 cannot announce the end
// of an idle connection (RFC 9112, 9.5), so no server can spare its clients this.
var errCrossed = errors.New("the request crossed the end of its connection, and had no effect")

// HTTP1Writers returns witnesses that write as Python's client does: each keeps one HTTP/1.1 connection, replaces it if it finds it closed,
// and never repeats a write. The route must be among the Group's.
func HTTP1Writers(route *Route) (all []Check) {
	for i := range writersPerRoute {
		c, object := &client{route: route, http1: true}, fmt.Sprint("witness-http1-", i+1)
		write := func(ctx context.Context, api kubernetes.Interface) error { return patchOnce(ctx, api, object) }
		all = append(all, Check{
			Name:  fmt.Sprintf("%s: HTTP/1.1 writer %d", route.Name, i+1),
			Pause: time.Second / 2,
			Timed: true,
			Do:    func(context.Context) error { return c.use(write) },
		})
	}
	return all
}

// patchOnce writes a new nonce to a ConfigMap. If the write may have crossed the end of its connection, it looks for the nonce.
func patchOnce(ctx context.Context, api kubernetes.Interface, object string) error {
	var reused, answered atomic.Bool
	traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn:              func(c httptrace.GotConnInfo) { reused.Store(c.Reused) },
		GotFirstResponseByte: func() { answered.Store(true) },
	})
	nonce := rand.Text()
	body := fmt.Appendf(nil, `{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": %q}, "data": {"nonce": %q}}`, object, nonce)
	failed := api.CoreV1().RESTClient().Patch(types.ApplyPatchType).Namespace(Namespace).Resource("configmaps").Name(object).
		Param("fieldManager", "witness").Body(body).MaxRetries(0).Do(traced).Error()
	if failed == nil {
		return nil
	}

	// The API server refuses requests for a moment before it closes its connections.
	refused := apierrors.IsServiceUnavailable(failed) && strings.Contains(failed.Error(), "apiserver is shutting down")
	if !reused.Load() || answered.Load() && !refused {
		return failed
	}

	found, err := api.CoreV1().ConfigMaps(Namespace).Get(ctx, object, metav1.GetOptions{})
	switch {
	case err != nil:
		return fmt.Errorf("%w; then a read: %w", failed, err)
	case found.Data["nonce"] == nonce:
		return fmt.Errorf("%w, but the write took effect", failed)
	}
	return fmt.Errorf("%w: %w", errCrossed, failed)
}
