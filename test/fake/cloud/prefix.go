package cloud

import "net/netip"

// The sizes of prefixes that EC2 assigns.
const (
	prefixBits4 = 28
	prefixBits6 = 80
)

// takePrefixes reserves prefixes for an interface. IPv4 prefixes come from the end of the subnet and must be entirely free. As on EC2, the
// launch fails if the subnet is too fragmented.
func (s *Subnet) takePrefixes(four, six int) (taken []netip.Prefix, err error) {
	defer func() {
		if err != nil {
			s.free(netip.Addr{}, taken...)
			taken = nil
		}
	}()
	before := func(p netip.Prefix) netip.Prefix { return netip.PrefixFrom(p.Addr().Prev(), prefixBits4).Masked() }
	block := before(netip.PrefixFrom(last(s.CIDR), prefixBits4).Masked()) // AWS reserves the last address
	for ; len(taken) < four; block = before(block) {
		if !s.CIDR.Contains(block.Addr()) || s.CIDR.Bits() > prefixBits4 || block.Contains(s.CIDR.Masked().Addr()) {
			return taken, errorf(400, "InsufficientCidrBlocks", "The specified subnet does not have enough free cidr blocks to satisfy the request.")
		}
		if s.claim(block) {
			taken = append(taken, block)
		}
	}
	if six > 0 && !s.CIDR6.IsValid() {
		return taken, errorf(400, "InvalidParameterValue", "Subnet %s does not have an IPv6 CIDR block associated with it.", s.ID)
	}
	for n := 1; len(taken) < four+six; n++ {
		b := s.CIDR6.Masked().Addr().As16()
		b[8], b[9] = byte(n>>8), byte(n)
		if block := netip.PrefixFrom(netip.AddrFrom16(b), prefixBits6); !s.used[block.Addr()] {
			s.used[block.Addr()] = true
			taken = append(taken, block)
		}
	}
	return taken, nil
}

// claim takes all addresses of a block, or none.
func (s *Subnet) claim(block netip.Prefix) bool {
	for a := block.Addr(); block.Contains(a); a = a.Next() {
		if s.used[a] {
			return false
		}
	}
	for a := block.Addr(); block.Contains(a); a = a.Next() {
		s.used[a] = true
	}
	return true
}

// free releases an address and prefixes.
func (s *Subnet) free(address netip.Addr, prefixes ...netip.Prefix) {
	delete(s.used, address)
	for _, p := range prefixes {
		if p.Addr().Is6() {
			delete(s.used, p.Addr())
			continue
		}
		for a := p.Addr(); p.Contains(a); a = a.Next() {
			delete(s.used, a)
		}
	}
}

// last is the last address of an IPv4 network.
func last(p netip.Prefix) netip.Addr {
	b := p.Masked().Addr().As4()
	for bit := p.Bits(); bit < 32; bit++ {
		b[bit/8] |= 0x80 >> (bit % 8)
	}
	return netip.AddrFrom4(b)
}
