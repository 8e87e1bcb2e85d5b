package vpc

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"sync"

	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"
)

// Rules reports whether one instance may open a connection to another, by their primary addresses. protocol is tcp, udp, icmp or a number.
// For ICMP, port is the type. It is called for frames on their way, and must not block.
type Rules func(from, to netip.Addr, protocol string, port int) bool

// guard does what EC2 does to an instance's packets: the source check, and security groups, which let answers pass.
type guard struct {
	rules   Rules
	only    int      // if set, the one port of this process that instances may open
	flows   sync.Map // of UDP that was allowed
	refused sync.Map // by description
}

// packet is what the guard reads of a frame.
type packet struct {
	protocol string
	from, to netip.AddrPort
	opens    bool // it may be the first of a connection
}

// Guard enforces security groups between instances, and drops packets with a source that is not their instance's. This process's own
// addresses stand for AWS's services and the operator, and are open.
func (v *VPC) Guard(rules Rules) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.guard.rules = rules
}

// OnlyPort closes all other ports of this process to the instances.
func (v *VPC) OnlyPort(port int) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.guard.only = port
}

// Refused describes the kinds of packets that Guard has dropped.
func (v *VPC) Refused() (all []string) {
	for what := range v.guard.refused.Range {
		all = append(all, what.(string))
	}
	slices.Sort(all)
	return all
}

// admits reports whether a frame from a port passes the guard. The caller holds mu.
func (v *VPC) admits(sender *port, frame []byte) bool {
	g := &v.guard
	p, isIP := parse(frame)
	if g.rules == nil || sender == v.own || !isIP || !p.from.Addr().IsGlobalUnicast() { // DHCP and neighbour discovery pass
		return true
	}
	if v.ports[v.instance(p.from.Addr())] != sender {
		g.refused.Store(fmt.Sprintf("%s as %s", sender.address, p.from.Addr()), true)
		return false
	}

	receiver := v.ports[v.instance(p.to.Addr())]
	if p.opens && receiver == v.own && g.only != 0 && int(p.to.Port()) != g.only {
		g.refused.Store(fmt.Sprintf("%s to %s %s", sender.address, p.protocol, p.to), true)
		return false
	}
	if !p.opens || receiver == nil || receiver == v.own {
		return true
	}
	if g.rules(sender.address, receiver.address, p.protocol, int(p.to.Port())) {
		if p.protocol == "udp" {
			g.flows.LoadOrStore(p, true)
		}
		return true
	}

	_, answers := g.flows.Load(packet{protocol: p.protocol, from: p.to, to: p.from, opens: true})
	if !answers {
		g.refused.Store(fmt.Sprintf("%s to %s %s", sender.address, p.protocol, p.to), true)
	}
	return answers
}

// The flags of TCP, and their offset in its header.
const (
	tcpFlags = 13
	tcpSYN   = 0x02
	tcpACK   = 0x10
)

// parse reads a frame's IP packet.
func parse(frame []byte) (p packet, isIP bool) {
	from, to := addresses(frame)
	protocol, body, isIP := payload(frame)
	var source, target uint16
	switch {
	case len(body) < 8: // no header of a transport is shorter
	case protocol == unix.IPPROTO_TCP:
		p.protocol, p.opens = "tcp", len(body) > tcpFlags && body[tcpFlags]&(tcpSYN|tcpACK) == tcpSYN
		target = binary.BigEndian.Uint16(body[2:])
	case protocol == unix.IPPROTO_UDP:
		p.protocol, p.opens = "udp", true
		source, target = binary.BigEndian.Uint16(body), binary.BigEndian.Uint16(body[2:])
	case protocol == unix.IPPROTO_ICMP, protocol == unix.IPPROTO_ICMPV6:
		p.protocol, p.opens = "icmp", body[0] == byte(ipv4.ICMPTypeEcho) || body[0] == byte(ipv6.ICMPTypeEchoRequest)
		target = uint16(body[0])
	default:
		p.protocol, p.opens = fmt.Sprint(protocol), protocol != unix.IPPROTO_FRAGMENT
	}

	p.from, p.to = netip.AddrPortFrom(from, source), netip.AddrPortFrom(to, target)
	return p, isIP
}

// payload returns what follows the IP header. A later fragment has nothing to read there.
func payload(frame []byte) (protocol byte, body []byte, isIP bool) {
	const fragmentOffset = 0x1fff
	kind, ip := binary.BigEndian.Uint16(frame[12:14]), frame[headerSize:]
	switch {
	case kind == typeIPv6 && len(ip) >= ipv6.HeaderLen:
		return ip[6], ip[ipv6.HeaderLen:], true
	case kind != typeIPv4 || len(ip) < ipv4.HeaderLen:
		return 0, nil, false
	case binary.BigEndian.Uint16(ip[6:])&fragmentOffset != 0:
		return ip[9], nil, true
	}
	return ip[9], ip[min(int(ip[0]&0x0f)*4, len(ip)):], true
}
