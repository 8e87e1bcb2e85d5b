package gossip

import (
	"bytes"
	"log"
	"log/slog"
	"strings"
	"time"

	"github.com/hashicorp/memberlist"
)

// DefaultPort is the UDP and TCP port for gossip.
const DefaultPort = 3987

// tcpTimeout bounds a connection, from dialling to the last byte. The full state of 3,000 nodes is 600 KB.
const tcpTimeout = 10 * time.Second

// config returns the memberlist configuration, tuned for one region and up to 3,000 nodes. `make bench-gossip` measures its effects.
func config(o Options, open *authenticator, m *members) *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name = o.Self.Instance
	c.BindAddr, c.BindPort = o.Bind.String(), o.Port
	c.AdvertiseAddr, c.AdvertisePort = c.BindAddr, c.BindPort
	c.Events, c.Alive, c.Conflict, c.Ping = m, m, m, m
	c.Logger = log.New(&logWriter{o.Logger, m.suspect}, "", 0)

	// An update goes to 3 nodes every 200 ms and reaches 1,000 nodes in 6 to 8 rounds. Nothing is sent without updates.
	c.GossipInterval, c.GossipNodes = 200*time.Millisecond, 3
	// Each node retransmits an update 6 times, or 6*log10(n) times with 10 or more nodes. With 4, one update in fifteen misses one of nine
	// nodes by chance, even without packet loss. pushPullLoop repairs the remaining misses.
	c.RetransmitMult = 6
	// One probe per second costs about 270 bytes, which is most of the idle traffic. Indirect probes start after 500 ms, which exceeds
	// any latency within a region.
	c.ProbeInterval, c.ProbeTimeout, c.IndirectChecks = time.Second, 500*time.Millisecond, 3
	// A suspect has 3*log10(n) seconds to refute once a second node confirms, and six times as long otherwise, so a single node that
	// cannot reach a master does not get it removed. With 2, no confirmation would be needed.
	c.SuspicionMult, c.SuspicionMaxTimeoutMult = 3, 6
	// Fall back to TCP probes, so that UDP loss does not make a live node look dead.
	c.DisableTcpPings = false
	// Full state syncs repair lost updates. The cost of memberlist's own schedule grows with the cluster, so pushPullLoop syncs at a rate
	// with constant cost instead.
	c.PushPullInterval = 0
	c.TCPTimeout = tcpTimeout
	// Gossip to a dead node for a minute, so that it can refute. After that, reconnectLoop takes over.
	c.GossipToTheDeadTime = time.Minute
	// A dead instance may return with a new address immediately. 0 would mean never.
	c.DeadNodeReclaimTime = time.Millisecond
	// Metadata is already compact, and LZW allocates 64 KiB tables for each packet.
	c.EnableCompression = false
	// Fits an MTU of 1500 (through an internet gateway) with the headers of IPv6 and UDP.
	c.UDPBufferSize = 1400 - len(open.labelHeader()) - sealOverhead
	// A join storm of 1,000 nodes produces that many messages at once.
	c.HandoffQueueDepth = 4096
	return c
}

// logWriter forwards memberlist's log at debug level. Operators do not need it, because metrics cover the important events.
type logWriter struct {
	logger  *slog.Logger
	suspect func(instance string)
}

// Write implements io.Writer for log.Logger, which writes one line per call.
func (l *logWriter) Write(line []byte) (int, error) {
	text := string(bytes.TrimSpace(line))
	// This log line is the only way in which memberlist reports a failed probe.
	if rest, ok := strings.CutPrefix(text, "[INFO] memberlist: Suspect "); ok {
		if instance, ok := strings.CutSuffix(rest, " has failed, no acks received"); ok {
			l.suspect(instance)
		}
	}
	l.logger.Debug(text)
	return len(line), nil
}
