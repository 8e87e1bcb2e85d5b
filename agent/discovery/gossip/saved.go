package gossip

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"

	"github.com/google/renameio/v2"

	"rekindle/agent/discovery"
)

const (
	maxKnown     = 64       // peers saved on disk, masters first
	maxKnownSize = 32 << 10 // bytes of the file
)

// known is a peer saved for the agent's next start.
type known struct {
	Instance string         `json:"instance"`
	At       netip.AddrPort `json:"at"`
	Role     string         `json:"role,omitempty"`
}

// knownFile is the content of Options.State. Fields are only ever added.
type knownFile struct {
	Cluster string  `json:"cluster"`
	Peers   []known `json:"peers"`
}

// load reads the peers that the last process saved. They are only hints, so a file that is missing, invalid or from another cluster
// counts as empty.
func (g *Gossip) load() map[netip.AddrPort]known {
	peers := map[netip.AddrPort]known{}
	if g.state == "" {
		return peers
	}
	data, err := os.ReadFile(g.state)
	if errors.Is(err, fs.ErrNotExist) {
		return peers
	}
	var all []known
	if err == nil {
		all, err = parseKnown(g.cluster, data)
	}
	if err != nil {
		g.log.Warn("gossip: ignoring the saved peers and using seeds instead", "path", g.state, "err", err)
	}
	for _, k := range all {
		if k.At != g.at && k.Instance != g.self.peer.Instance {
			peers[k.At] = k
		}
	}
	return peers
}

func parseKnown(cluster string, data []byte) ([]known, error) {
	if len(data) > maxKnownSize {
		return nil, fmt.Errorf("%d bytes: at most %d", len(data), maxKnownSize)
	}
	var file knownFile
	if err := json.Unmarshal(data, &file); err != nil {
		return nil, err
	}
	if file.Cluster != cluster {
		return nil, fmt.Errorf("it belongs to cluster %q", file.Cluster)
	}
	if len(file.Peers) > maxKnown {
		return nil, fmt.Errorf("%d peers: at most %d", len(file.Peers), maxKnown)
	}
	for _, k := range file.Peers {
		if err := checkAddress(k.At.Addr()); err != nil || k.At.Port() == 0 {
			return nil, fmt.Errorf("peer %q at %s: invalid gossip address", k.Instance, k.At)
		}
		if k.Instance == "" || len(k.Instance) > maxName || !isToken(k.Instance) || len(k.Role) > maxToken || !isToken(k.Role) {
			return nil, fmt.Errorf("peer %q with role %q: must consist of letters, digits and . _ + -", k.Instance, k.Role)
		}
	}
	return file.Peers, nil
}

// save writes the peers that the next process should try: live before missing ones, masters first in each group, and then previously
// saved peers that have not answered yet. It skips the write if nothing changed.
func (g *Gossip) save() {
	if g.state == "" {
		return
	}
	peers := g.members.known()
	g.mu.Lock()
	for _, k := range g.disk {
		if !slices.ContainsFunc(peers, func(p known) bool { return p.At == k.At || p.Instance == k.Instance }) {
			peers = append(peers, k)
		}
	}
	g.mu.Unlock()
	peers = peers[:min(len(peers), maxKnown)]
	if len(peers) == 0 {
		return
	}
	data, err := json.MarshalIndent(knownFile{g.cluster, peers}, "", "  ")
	if err == nil {
		data = append(data, '\n')
		if was, _ := os.ReadFile(g.state); bytes.Equal(was, data) {
			return
		}
		err = os.MkdirAll(filepath.Dir(g.state), 0o700)
	}
	if err == nil {
		err = renameio.WriteFile(g.state, data, 0o600, renameio.WithTempDir(filepath.Dir(g.state)))
	}
	if err != nil {
		g.log.Warn("gossip: cannot save peers for the next start", "path", g.state, "err", err)
	}
}

// known returns the other live or missing peers, most useful first.
func (m *members) known() []known {
	m.mu.Lock()
	defer m.mu.Unlock()
	var all []*member
	for _, is := range m.all {
		if is.state != discovery.Left && is.peer.Instance != m.self {
			all = append(all, is)
		}
	}
	rank := func(is *member) (n int) {
		if !is.living() {
			n = 2
		}
		if is.peer.APIPort == 0 {
			n++
		}
		return n
	}
	slices.SortFunc(all, func(a, b *member) int { return cmp.Or(rank(a)-rank(b), cmp.Compare(a.peer.Instance, b.peer.Instance)) })
	var peers []known
	for _, is := range all[:min(len(all), maxKnown)] {
		peers = append(peers, known{is.peer.Instance, is.at, is.peer.Role})
	}
	return peers
}
