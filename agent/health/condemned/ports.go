package condemned

import (
	"context"
	"crypto/tls"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

// answerWithin is how long a program may take to answer. Every round probes the ports again.
const answerWithin = 3 * time.Second

// Answers reports whether a program answers on any of the TLS ports. A connection proves nothing, because the kernel also accepts
// connections for a program that hangs. A refused handshake counts as an answer.
func Answers(ctx context.Context, ports []netip.AddrPort) bool {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()

	var heard atomic.Bool
	var asking sync.WaitGroup
	for _, port := range ports {
		asking.Go(func() {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", port.String())
			if err != nil {
				return
			}
			defer conn.Close()

			settings := &tls.Config{ServerName: port.Addr().String(), MinVersion: tls.VersionTLS12}
			_ = tls.Client(listening{Conn: conn, heard: &heard}, settings).HandshakeContext(ctx) // the certificate is of no interest
			if heard.Load() {
				cancel()
			}
		})
	}
	asking.Wait()
	return heard.Load()
}

// listening records whether a connection has received any byte.
type listening struct {
	net.Conn
	heard *atomic.Bool
}

func (l listening) Read(p []byte) (int, error) {
	n, err := l.Conn.Read(p)
	if n > 0 {
		l.heard.Store(true)
	}
	return n, err
}
