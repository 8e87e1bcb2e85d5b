package repair

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/health/bulletin"
	"rekindle/agent/node"
	"rekindle/agent/store"
)

// reportsOfFirst is the store as i-1 writes to it. A write that arrives is its sign of life.
type reportsOfFirst struct {
	store.Records
	g *group
}

func (r reportsOfFirst) Put(ctx context.Context, key string, data []byte, was store.Version) (store.Version, error) {
	version, err := r.Records.Put(ctx, key, data, was)
	if err == nil {
		r.g.mu.Lock()
		defer r.g.mu.Unlock()
		r.g.reporting = []string{"i-1"}
	}
	return version, err
}

// A minion is cut off from the masters while the store is away too. Its real Poster reports once the store is back, and the masters have to
// wait for that.
func TestMinionThatIsCutOffOutlivesAnOutageOfTheStore(t *testing.T) {
	for _, outage := range []time.Duration{replaceAfter + time.Minute, replaceAfter + 3*time.Minute} {
		t.Run(fmt.Sprint(outage), func(t *testing.T) {
			led(t, 3, false, func(g *group) {
				g.records.unreachable.Store(true)
				g.setReady(corev1.ConditionUnknown, "i-1")

				root := g.TempDir()
				p := &bulletin.Poster{Base: node.New(root, "test", nil, slog.New(slog.DiscardHandler), false)}
				p.Recorder = inMemory(t)
				p.SetStore(reportsOfFirst{Records: g.records, g: g}, "i-1")
				p.Recorder.Ready()
				p.Recorder.Degrade(errors.New("no API server answers"))
				ctx, stop := context.WithCancel(g.Context())
				p.Background.Go(func() { p.Run(ctx) })

				pass(outage)
				g.records.unreachable.Store(false)
				pass(replaceAfter + 2*decideEvery)
				if got := g.all(); got != "" {
					g.Errorf("got %q marked, want none: it lives", got)
				}

				stop()
				p.Background.Wait()
			})
		})
	}
}
