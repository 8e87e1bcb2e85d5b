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

	"rekindle/agent/node/peer"
	"rekindle/internal/osfile"
)

const (
	maxSavedPeers = 64       // peers saved on disk, masters first
	maxSavedSize  = 32 << 10 // bytes of the file
)

// savedPeer is a peer saved for the agent's next start.
type savedPeer struct {
	Instance string         `json:"instance"`
	At       netip.AddrPort `json:"at"`
	Role     string         `json:"role,omitempty"`
}

// savedFile is the content of Options.State. Fields are only ever added.
type savedFile struct {
	Cluster string      `json:"cluster"`
	Peers   []savedPeer `json:"peers"`
}

// load reads the peers that the last process saved. They are only hints, so a file that is missing, invalid or from another cluster
// counts as empty.
func (g *Gossip) load() map[netip.AddrPort]savedPeer {
	peers := map[netip.AddrPort]savedPeer{}
	if g.state == "" {
		return peers
	}
	data, err := os.ReadFile(g.state)
	if errors.Is(err, fs.ErrNotExist) {
		return peers
	}
	var all []savedPeer
	if err == nil {
		all, err = parseSavedPeers(g.cluster, data)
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

func parseSavedPeers(cluster string, data []byte) ([]savedPeer, error) {
	if len(data) > maxSavedSize {
		return nil, fmt.Errorf("%d bytes: at most %d", len(data), maxSavedSize)
	}
	var file savedFile
	if err := json.Unmarshal(data, &file); err != nil {
		return nil, err
	}
	if file.Cluster != cluster {
		return nil, fmt.Errorf("it belongs to cluster %q", file.Cluster)
	}
	if len(file.Peers) > maxSavedPeers {
		return nil, fmt.Errorf("%d peers: at most %d", len(file.Peers), maxSavedPeers)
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
	peers := g.members.toSave()
	g.mu.Lock()
	for _, k := range g.disk {
		if !slices.ContainsFunc(peers, func(p savedPeer) bool { return p.At == k.At || p.Instance == k.Instance }) {
			peers = append(peers, k)
		}
	}
	g.mu.Unlock()
	peers = peers[:min(len(peers), maxSavedPeers)]
	if len(peers) == 0 {
		return
	}
	data, err := json.MarshalIndent(savedFile{g.cluster, peers}, "", "  ")
	if err == nil {
		data = append(data, '\n')
		if was, _ := os.ReadFile(g.state); bytes.Equal(was, data) {
			return
		}
		err = os.MkdirAll(filepath.Dir(g.state), 0o700)
	}
	if err == nil {
		err = osfile.WriteFile(g.state, data, 0o600, filepath.Dir(g.state))
	}
	if err != nil {
		g.log.Warn("gossip: cannot save peers for the next start", "path", g.state, "err", err)
	}
}

// toSave returns the other live or missing peers, most useful first.
func (m *members) toSave() []savedPeer {
	m.mu.Lock()
	defer m.mu.Unlock()
	var all []*member
	for _, mem := range m.all {
		if mem.state != peer.Left && mem.peer.Instance != m.self {
			all = append(all, mem)
		}
	}
	rank := func(mem *member) (n int) {
		if !mem.living() {
			n = 2
		}
		if mem.peer.APIPort == 0 {
			n++
		}
		return n
	}
	slices.SortFunc(all, func(a, b *member) int { return cmp.Or(rank(a)-rank(b), cmp.Compare(a.peer.Instance, b.peer.Instance)) })
	var peers []savedPeer
	for _, mem := range all[:min(len(all), maxSavedPeers)] {
		peers = append(peers, savedPeer{mem.peer.Instance, mem.at, mem.peer.Role})
	}
	return peers
}
