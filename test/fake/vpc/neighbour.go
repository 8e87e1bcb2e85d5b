package vpc

import (
	"encoding/binary"
	"net/netip"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv6"
)

// The VPC answers ARP (RFC 826) and IPv6 Neighbour Discovery (RFC 4861) for addresses in an assigned prefix. The instance would not
// answer, because none of its interfaces has the address.

const (
	arpSize    = headerSize + 28
	arpRequest = 1
	arpReply   = 2

	solicitationSize = headerSize + ipv6.HeaderLen + 24
	hopLimit         = 255 // proves that no router forwarded the message
	solicited        = 0x60
	linkLayerAddress = 2 // option type for the target's MAC address; its length is in units of eight bytes
)

// asks reports whether a frame is an ARP request or a neighbour solicitation.
func asks(frame []byte) bool {
	switch binary.BigEndian.Uint16(frame[12:14]) {
	case typeARP:
		return len(frame) >= arpSize && binary.BigEndian.Uint16(frame[headerSize+6:]) == arpRequest
	case typeIPv6:
		return isSolicitation(frame)
	}
	return false
}

func isSolicitation(frame []byte) bool {
	const nextHeader, icmpv6 = headerSize + 6, 58
	return len(frame) >= solicitationSize && frame[nextHeader] == icmpv6 &&
		frame[headerSize+ipv6.HeaderLen] == byte(ipv6.ICMPTypeNeighborSolicitation)
}

// answer builds the reply that maps the requested address to the given MAC.
func answer(request []byte, at mac) []byte {
	if isSolicitation(request) {
		return advertisement(request, at)
	}
	reply := append([]byte(nil), request[:arpSize]...)
	asker := request[headerSize+8 : headerSize+18] // its MAC and IPv4 address
	asked := request[headerSize+24 : headerSize+28]
	copy(reply, request[6:12])
	copy(reply[6:], at[:])
	binary.BigEndian.PutUint16(reply[headerSize+6:], arpReply)
	copy(reply[headerSize+8:], at[:])
	copy(reply[headerSize+14:], asked)
	copy(reply[headerSize+18:], asker)
	return reply
}

func advertisement(request []byte, at mac) []byte {
	asker, asked := request[headerSize+8:headerSize+24], solicitedAddress(request).AsSlice()
	body := append([]byte{solicited, 0, 0, 0}, asked...)
	body = append(append(body, linkLayerAddress, 1), at[:]...)
	message := icmp.Message{Type: ipv6.ICMPTypeNeighborAdvertisement, Body: &icmp.RawBody{Data: body}}
	data, err := message.Marshal(icmp.IPv6PseudoHeader(asked, asker))
	if err != nil {
		panic(err) // only for a body without a length
	}
	reply := append([]byte(nil), request[:headerSize+ipv6.HeaderLen]...)
	copy(reply, request[6:12])
	copy(reply[6:], at[:])
	binary.BigEndian.PutUint16(reply[headerSize+4:], uint16(len(data)))
	reply[headerSize+7] = hopLimit
	copy(reply[headerSize+8:], asked)
	copy(reply[headerSize+24:], asker)
	return append(reply, data...)
}

// solicitedAddress returns a solicitation's target. The packet's destination is only a multicast group.
func solicitedAddress(frame []byte) netip.Addr {
	const target = headerSize + ipv6.HeaderLen + 8
	return netip.AddrFrom16([16]byte(frame[target : target+16]))
}
