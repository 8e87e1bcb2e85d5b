package witness

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"rekindle/internal/sleep"
)

// watchLag is how long a watch may be silent while writes succeed.
const watchLag = 10 * time.Second

// watcher follows the ConfigMap as an informer does: it resumes at its last version, and starts anew only when the server says so.
type watcher struct {
	*Group
	name    string
	version string // to resume at; "" starts with the current object
	last    Value
	heard   atomic.Pointer[time.Time]
}

// startWatch starts a watch, and returns the witness that fails while it is behind.
func (g *Group) startWatch(ctx context.Context, route *Route) Check {
	w, c := &watcher{Group: g, name: route.Name + ": watch"}, &client{route: route}
	w.heard.Store(new(time.Now()))
	g.running.Go(func() {
		for sleep.About(ctx, 250*time.Millisecond) == nil {
			err := c.use(w.follow)
			tooNew := apierrors.HasStatusCause(err, metav1.CauseTypeResourceVersionTooLarge)
			if apierrors.IsResourceExpired(err) || apierrors.IsGone(err) || tooNew {
				w.version = ""
			}
		}
	})
	return Check{Name: w.name, Pause: time.Second, Do: w.checkLag}
}

func (w *watcher) follow(ctx context.Context, api kubernetes.Interface) error {
	from := metav1.ListOptions{FieldSelector: "metadata.name=" + w.object, ResourceVersion: w.version}
	events, err := api.CoreV1().ConfigMaps(Namespace).Watch(ctx, from)
	if err != nil {
		return err
	}
	defer events.Stop()

	for event := range events.ResultChan() {
		object, ok := event.Object.(*corev1.ConfigMap)
		if !ok {
			return apierrors.FromObject(event.Object)
		}

		value, now := valueOf(object), time.Now()
		if w.version != "" && value.Number != w.last.Number+1 {
			gap := Observation{Witness: w.name, Span: Span{now, now}, Error: fmt.Sprintf("got write %d after %d", value.Number, w.last.Number)}
			w.record(func(t *Testimony) { t.Gaps = append(t.Gaps, gap) })
		}
		w.version, w.last = object.ResourceVersion, value
		w.heard.Store(&now)
	}
	return nil
}

func (w *watcher) checkLag(context.Context) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if lag := w.written.Sub(*w.heard.Load()); lag > watchLag {
		return fmt.Errorf("no event for %s, while writes succeed", lag.Round(time.Second))
	}
	return nil
}
