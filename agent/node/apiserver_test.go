package node

import (
	"context"
	"encoding/pem"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"rekindle/agent/plan"
)

// Concurrent health checks share a few API server requests. A canceled caller does not affect the result for the others.
func TestAPIServerIsAskedLittle(t *testing.T) {
	var cfg atomic.Int64
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if cfg.Add(1) == 1 {
			w.WriteHeader(http.StatusInternalServerError)
		}
	}))
	defer server.Close()
	b := New(t.TempDir(), "v1", nil, slog.New(slog.DiscardHandler), false)
	authority := filepath.Join(b.Host.Root(), AuthorityFiles["kubernetes"])
	trusted := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	if err := os.MkdirAll(filepath.Dir(authority), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(authority, trusted, 0o644); err != nil {
		t.Fatal(err)
	}
	want := &plan.Plan{Files: []plan.File{{Path: apiServerManifest}}, Certs: []plan.Cert{{Path: schedulerConfig, Kubeconfig: server.URL}}}

	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := b.APIHealthy(ended, want); err == nil || cfg.Load() > 0 {
		t.Fatalf("%v after %d requests", err, cfg.Load())
	}
	start := time.Now()
	if err := b.APIHealthy(t.Context(), want); err == nil {
		t.Error("the API server is not ready yet")
	}
	var wait sync.WaitGroup
	for range 200 {
		wait.Go(func() {
			if err := b.APIHealthy(t.Context(), want); err != nil && cfg.Load() > 1 {
				t.Error(err)
			}
		})
	}
	wait.Wait()
	if most := 1 + int64(time.Since(start)/probeCacheTime); cfg.Load() > most {
		t.Errorf("%d requests, want at most %d", cfg.Load(), most)
	}
	for b.APIHealthy(t.Context(), want) != nil {
		time.Sleep(probeCacheTime / 10)
	}
}
