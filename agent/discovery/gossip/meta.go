package gossip

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"net/netip"
	"slices"

	"github.com/hashicorp/memberlist"

	"rekindle/agent/node/peer"
)

// A node's metadata consists of a format number, the CRC-32C of the remainder, and fields with a one-byte tag, a one-byte length and a
// value. Unknown tags are skipped, so that newer agents can add fields. The format number changes only when older agents must reject the
// metadata.
const (
	metaFormat = 1
	metaHeader = 5 // bytes

	tagCluster = 1 // the first 8 bytes of the SHA-256 of the cluster's name
	tagRun     = 2 // 4 random bytes that identify the process
	tagLeaving = 3 // no bytes: the process is about to leave
	tagNode    = 4
	tagRole    = 5
	tagZone    = 6
	tagAddress = 7 // 4 or 16 bytes; repeated up to maxAddresses times
	tagAPIPort = 8 // 2 bytes
	tagAPI     = 9 // 1 byte, an index into healths
	tagEtcd    = 10
	tagVersion = 11
	tagPods    = 12 // see pods.go
	tagRollout = 13 // 4 bytes
	tagLedger  = 14 // no bytes: the node keeps signed statements and passes them on

	maxAddresses = 4
	maxToken     = 63  // bytes of a role, zone or version
	maxName      = 253 // bytes of an instance or node name: the DNS limit
)

// fixedSizes holds the length in bytes of the fields that have only one.
var fixedSizes = map[byte]int{tagCluster: 8, tagRun: 4, tagLeaving: 0, tagAPIPort: 2, tagAPI: 1, tagEtcd: 1, tagRollout: 4, tagLedger: 0}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// healths maps wire bytes to health values. The list is append-only. A byte beyond its end comes from a newer agent and decodes as
// Unhealthy.
var healths = []peer.Health{"", peer.Healthy, peer.Starting, peer.Unhealthy, peer.Leaving}

// errCluster means that metadata comes from a node in another cluster.
var errCluster = errors.New("node of another cluster")

// meta is the metadata that a node advertises.
type meta struct {
	peer    peer.Peer
	run     uint32 // distinguishes successive processes on the same instance
	leaving bool
	ledger  bool
}

func clusterID(cluster string) []byte {
	sum := sha256.Sum256([]byte(cluster))
	return sum[:8]
}

// encode serialises the metadata into at most memberlist.MetaMaxSize bytes. It omits the instance, which is the memberlist node name.
// Pod networks fill the remaining space, and those that do not fit are dropped.
func (m meta) encode(cluster string) ([]byte, error) {
	p := m.peer
	if err := check(p); err != nil {
		return nil, err
	}
	data := make([]byte, metaHeader, 128)
	field := func(tag byte, value []byte) {
		data = append(append(data, tag, byte(len(value))), value...)
	}
	field(tagCluster, clusterID(cluster))
	field(tagRun, binary.BigEndian.AppendUint32(nil, m.run))
	if m.leaving {
		field(tagLeaving, nil)
	}
	if m.ledger {
		field(tagLedger, nil)
	}
	text := func(tag byte, value string) {
		if value != "" {
			field(tag, []byte(value))
		}
	}
	text(tagNode, p.Node)
	text(tagRole, p.Role)
	text(tagZone, p.Zone)
	text(tagVersion, p.Version)
	for _, address := range p.Addresses {
		field(tagAddress, address.Unmap().AsSlice())
	}
	if p.APIPort != 0 {
		field(tagAPIPort, binary.BigEndian.AppendUint16(nil, uint16(p.APIPort)))
	}
	if p.API != "" {
		field(tagAPI, []byte{byte(slices.Index(healths, p.API))})
	}
	if p.Etcd != "" {
		field(tagEtcd, []byte{byte(slices.Index(healths, p.Etcd))})
	}
	if p.Rollout != 0 {
		field(tagRollout, binary.BigEndian.AppendUint32(nil, p.Rollout))
	}
	if room := min(memberlist.MetaMaxSize-len(data)-2, 255); len(p.Pods) > 0 {
		if value, n := encodePods(p, room); n > 0 {
			field(tagPods, value)
		}
	}
	if len(data) > memberlist.MetaMaxSize {
		return nil, fmt.Errorf("%s: metadata of %d bytes: at most %d are allowed", p.Instance, len(data), memberlist.MetaMaxSize)
	}
	data[0] = metaFormat
	binary.BigEndian.PutUint32(data[1:], crc32.Checksum(data[metaHeader:], castagnoli))
	return data, nil
}

// decode parses an instance's metadata. It returns errCluster if the metadata is well-formed but from another cluster.
func decode(cluster, instance string, data []byte) (meta, error) {
	m := meta{peer: peer.Peer{Instance: instance}}
	switch {
	case len(data) < metaHeader || len(data) > memberlist.MetaMaxSize:
		return m, fmt.Errorf("metadata of %d bytes: must be %d to %d", len(data), metaHeader, memberlist.MetaMaxSize)
	case data[0] != metaFormat:
		return m, fmt.Errorf("metadata of format %d: only %d is known", data[0], metaFormat)
	case binary.BigEndian.Uint32(data[1:]) != crc32.Checksum(data[metaHeader:], castagnoli):
		return m, errors.New("metadata: checksum mismatch")
	}
	seen := map[byte]bool{}
	for rest := data[metaHeader:]; len(rest) > 0; {
		if len(rest) < 2 || len(rest) < 2+int(rest[1]) {
			return m, errors.New("metadata is truncated")
		}
		tag, value := rest[0], rest[2:2+int(rest[1])]
		rest = rest[2+len(value):]
		if seen[tag] && tag != tagAddress {
			return m, fmt.Errorf("metadata: field %d appears twice", tag)
		}
		seen[tag] = true
		if tag == tagCluster && string(value) != string(clusterID(cluster)) {
			return m, errCluster
		}
		if err := m.set(tag, value); err != nil {
			return m, err
		}
	}
	if !seen[tagCluster] || !seen[tagRun] {
		return m, errors.New("metadata: the cluster or the run is missing")
	}
	return m, check(m.peer)
}

// set decodes one field into m.
func (m *meta) set(tag byte, value []byte) error {
	if want, fixed := fixedSizes[tag]; fixed && len(value) != want {
		return fmt.Errorf("metadata: field %d of %d bytes: must be %d", tag, len(value), want)
	}
	p := &m.peer
	switch tag {
	case tagRun:
		m.run = binary.BigEndian.Uint32(value)
	case tagLeaving:
		m.leaving = true
	case tagLedger:
		m.ledger = true
	case tagNode:
		p.Node = string(value)
	case tagRole:
		p.Role = string(value)
	case tagZone:
		p.Zone = string(value)
	case tagVersion:
		p.Version = string(value)
	case tagAddress:
		address, ok := netip.AddrFromSlice(value)
		if !ok {
			return fmt.Errorf("metadata: an address of %d bytes", len(value))
		}
		p.Addresses = append(p.Addresses, address)
	case tagAPIPort:
		p.APIPort = int(binary.BigEndian.Uint16(value))
	case tagAPI:
		p.API = health(value[0])
	case tagEtcd:
		p.Etcd = health(value[0])
	case tagRollout:
		p.Rollout = binary.BigEndian.Uint32(value)
	case tagPods:
		return decodePods(p, value)
	}
	return nil
}

func health(b byte) peer.Health {
	if int(b) < len(healths) {
		return healths[b]
	}
	return peer.Unhealthy
}

// check validates a peer. Its strings end up in host names, files and terminals, so their length and character set are restricted.
func check(p peer.Peer) error {
	switch {
	case p.Instance == "":
		return errors.New("instance is empty")
	case len(p.Addresses) == 0 || len(p.Addresses) > maxAddresses:
		return fmt.Errorf("%d addresses: must be 1 to %d", len(p.Addresses), maxAddresses)
	case p.APIPort < 0 || p.APIPort > 65535:
		return fmt.Errorf("apiPort %d: must be 0 to 65535", p.APIPort)
	}
	for name, text := range map[string]string{
		"instance": p.Instance, "node": p.Node, "role": p.Role, "zone": p.Zone, "version": p.Version,
	} {
		longest := maxToken
		if name == "instance" || name == "node" {
			longest = maxName
		}
		if len(text) > longest || !isToken(text) {
			return fmt.Errorf("%s %q: at most %d letters, digits and . _ + -", name, text, longest)
		}
	}
	for _, address := range p.Addresses {
		if err := checkAddress(address); err != nil {
			return err
		}
	}
	for _, network := range p.Pods {
		if err := peer.CheckPods(network); err != nil {
			return err
		}
	}
	for _, h := range []peer.Health{p.API, p.Etcd} {
		if !slices.Contains(healths, h) {
			return fmt.Errorf("health %q: unknown value", h)
		}
	}
	return nil
}

// checkAddress rejects addresses that peers cannot reach. It allows loopback, because tests may run all nodes on one machine.
func checkAddress(address netip.Addr) error {
	if !address.IsValid() || address.IsUnspecified() || address.IsMulticast() || address.IsLinkLocalUnicast() ||
		address.Zone() != "" {
		return fmt.Errorf("address %q: not reachable from other nodes", address)
	}
	return nil
}

func isToken(text string) bool {
	for _, c := range []byte(text) {
		switch {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9':
		case c == '.', c == '_', c == '+', c == '-':
		default:
			return false
		}
	}
	return true
}
