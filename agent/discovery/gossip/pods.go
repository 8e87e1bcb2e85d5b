package gossip

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"rekindle/agent/node/peer"
)

// The pod networks field is a flags byte, peer.Peer.PodsSince as 4 bytes of Unix seconds, and the networks. Each network is one byte
// of prefix length (plus 64 for IPv6) and the address bytes that the prefix covers. A /24 takes 4 bytes and a VPC-routed /28 takes 5, so
// 50 /28s (700 pods) fit if the node's names leave enough space.
const (
	podsHeader = 5
	podsRouted = 1 // flag
	podsSix    = 64
)

// encodePods returns the field's value with the first n networks, as many as fit in room bytes.
func encodePods(p peer.Peer, room int) (value []byte, n int) {
	value = []byte{0}
	if p.Routed {
		value[0] = podsRouted
	}
	value = binary.BigEndian.AppendUint32(value, uint32(p.PodsSince.Unix()))
	for _, network := range p.Pods {
		length := byte(network.Bits())
		if network.Addr().Is6() {
			length += podsSix
		}
		address := network.Addr().AsSlice()[:(network.Bits()+7)/8]
		if len(value)+1+len(address) > room {
			break
		}
		value = append(append(value, length), address...)
		n++
	}
	return value, n
}

// decodePods decodes the field into p. check validates the networks later.
func decodePods(p *peer.Peer, value []byte) error {
	if len(value) <= podsHeader {
		return fmt.Errorf("metadata: pod networks of %d bytes", len(value))
	}
	p.Routed = value[0]&podsRouted != 0
	p.PodsSince = time.Unix(int64(binary.BigEndian.Uint32(value[1:])), 0).UTC()
	for rest := value[podsHeader:]; len(rest) > 0; {
		bits, address := int(rest[0]), make([]byte, 4)
		if bits > podsSix {
			bits, address = bits-podsSix, make([]byte, 16)
		}
		size := (bits + 7) / 8
		if size > len(address) || 1+size > len(rest) {
			return errors.New("metadata: a pod network is truncated")
		}
		copy(address, rest[1:1+size])
		rest = rest[1+size:]
		a, _ := netip.AddrFromSlice(address)
		p.Pods = append(p.Pods, netip.PrefixFrom(a, bits))
	}
	return nil
}
