package cloud

import (
	"net"
	"net/http"
	"time"
)

// gate applies connection-level effects. It returns the kind of effect that needs a service-specific response, if any. For a reset or
// black hole, it calls gone and aborts the handler.
func gate(w http.ResponseWriter, r *http.Request, effects []Effect, gone func()) kind {
	failed := none
	for _, e := range effects {
		switch {
		case e.kind == latency:
			timer := time.NewTimer(e.delay)
			select {
			case <-timer.C:
			case <-r.Context().Done():
				timer.Stop()
				gone()
				panic(http.ErrAbortHandler)
			}
		case e.kind == connReset:
			gone()
			reset(w)
		case e.kind == blackHole:
			gone()
			hang(r)
		case e.ends():
			failed = e.kind
		}
	}
	return failed
}

// hang waits until the client disconnects, then aborts the handler.
func hang(r *http.Request) {
	<-r.Context().Done()
	panic(http.ErrAbortHandler)
}

// reset closes the connection with a RST, and does not return.
func reset(w http.ResponseWriter) {
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		panic(http.ErrAbortHandler) // HTTP/2 and recorders cannot be hijacked, so just abort
	}
	tcp := conn
	if t, ok := conn.(interface{ NetConn() net.Conn }); ok {
		tcp = t.NetConn()
	}
	if t, ok := tcp.(*net.TCPConn); ok {
		// Linger 0 makes close send a RST instead of a FIN.
		if err := t.SetLinger(0); err != nil {
			panic(http.ErrAbortHandler)
		}
	}
	_ = tcp.Close() // the connection is being dropped anyway
	panic(http.ErrAbortHandler)
}

// delayOf returns the longest delay among the effects of kind k.
func delayOf(effects []Effect, k kind) time.Duration {
	var d time.Duration
	for _, e := range effects {
		if e.kind == k {
			d = max(d, e.delay)
		}
	}
	return d
}
