package metrics

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"rekindle/agent/status/reasons"
)

// Off is the listen address that disables metrics.
const Off = "off"

// Server limits. Scrapers may read the node's metrics, but must not be able to exhaust the agent's memory or time.
const (
	scrapesAtOnce   = 4
	scrapeTimeout   = 10 * time.Second
	healthTimeout   = 5 * time.Second
	headerTimeout   = 5 * time.Second
	idleTimeout     = 3 * time.Minute // Prometheus scrapes every minute or so, and keeps its connection
	headerLimit     = 16 << 10
	shutdownTimeout = 2 * time.Second
)

// Serve serves /metrics and /healthz on listen (address and port) until ctx ends. It returns immediately if listen is Off. The
// node works without metrics, so an error is recorded as a warning and does not change the node's state.
func (m *Metrics) Serve(ctx context.Context, listen string, logger *slog.Logger) error {
	if m == nil || listen == Off {
		return nil
	}
	var config net.ListenConfig
	listener, err := config.Listen(ctx, "tcp", listen)
	if err == nil {
		m.recorder.Resolve(reasons.MetricsNotServed)
		logger.Info("metrics", "listen", listener.Addr().String())
		err = m.serve(ctx, listener, logger)
	}
	if err == nil || ctx.Err() != nil {
		return nil
	}
	err = reasons.Fail(reasons.MetricsNotServed, reasons.MetricsNotServed.Hint(), fmt.Errorf("metrics: %w", err))
	m.recorder.SetWarnings(reasons.MetricsNotServed, "", reasons.Message(err))
	return err
}

// serve closes listener.
func (m *Metrics) serve(ctx context.Context, listener net.Listener, logger *slog.Logger) error {
	server := &http.Server{
		Handler:           m.Handler(logger),
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       headerTimeout,
		WriteTimeout:      scrapeTimeout + headerTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    headerLimit,
		ErrorLog:          slog.NewLogLogger(logger.Handler(), slog.LevelDebug),
	}
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(listener) }()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
	}
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	if err := server.Shutdown(last); err != nil {
		server.Close() // abort scrapes that are still running
	}
	if err := <-ended; !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// Handler answers GET and HEAD of /metrics and /healthz.
func (m *Metrics) Handler(logger *slog.Logger) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(m.registry, promhttp.HandlerOpts{
		ErrorHandling:       promhttp.ContinueOnError, // partial metrics are better than none
		ErrorLog:            slog.NewLogLogger(logger.Handler(), slog.LevelWarn),
		MaxRequestsInFlight: scrapesAtOnce,
		Timeout:             scrapeTimeout,
	}))
	mux.Handle("GET /healthz", http.TimeoutHandler(http.HandlerFunc(m.health), healthTimeout, "the agent is stuck\n"))
	return mux
}

// health reports the agent's liveness, by the same check as systemd's watchdog. For the node's readiness, see rekindle_state.
func (m *Metrics) health(w http.ResponseWriter, _ *http.Request) {
	m.recorder.Snapshot() // blocks if the recorder is deadlocked
	fmt.Fprintln(w, "ok")
}
