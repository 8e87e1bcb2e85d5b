package route53

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"rekindle/agent/node/peer"
)

// key identifies a record set.
type key struct{ name, kind string }

func (k key) String() string { return k.kind + " " + k.name }

// set is a record set with its marker; either may be missing.
type set struct {
	record, marker *Record
	serial         int64
	foreign        string // why it is not ours; empty if it is ours or does not exist
}

func (s *set) addresses() []netip.Addr {
	if s.record == nil {
		return nil
	}
	var all []netip.Addr
	for _, v := range s.record.Values {
		if a, err := netip.ParseAddr(v); err == nil {
			all = append(all, a)
		}
	}
	return normalizeAddrs(all)
}

// listing holds the zone's address records and markers under the cluster's domain.
type listing map[key]*set

func (l listing) at(k key) *set {
	if l[k] == nil {
		l[k] = new(set)
	}
	return l[k]
}

// newListing determines which record sets belong to this cluster. Only a marker proves ownership.
func newListing(cluster string, records []Record) listing {
	l := listing{}
	var aliased []string
	for i := range records {
		r := &records[i]
		switch r.Type {
		case "A", "AAAA":
			s := l.at(key{r.Name, r.Type})
			s.record = r
			if r.Special {
				s.foreign = "it is an alias or has a routing policy"
			}
		case "CNAME":
			aliased = append(aliased, r.Name)
		case "TXT":
			if name, kind, ok := markedBy(r.Name); ok {
				l.at(key{name, kind}).marker = r
			}
		}
	}
	for _, name := range aliased {
		if marked, kind, ok := markedBy(name); ok {
			l.at(key{marked, kind}).foreign = "a CNAME is where its marker would be"
		}
		for _, kind := range []string{"A", "AAAA"} {
			l.at(key{name, kind}).foreign = "a CNAME of that name exists"
		}
	}
	for _, s := range l {
		switch {
		case s.foreign != "":
		case s.marker != nil:
			s.serial, s.foreign = s.marker.parseMarker(cluster)
		case s.record != nil:
			s.foreign = "it has no marker record from rekindle"
		}
	}
	return l
}

// addresses returns all addresses in this cluster's record sets.
func (l listing) addresses() []netip.Addr {
	var all []netip.Addr
	for _, s := range l {
		if s.foreign == "" {
			all = append(all, s.addresses()...)
		}
	}
	return normalizeAddrs(all)
}

// decision is the result of comparing a listing with a view.
type decision struct {
	changes  []Change
	foreign  []string     // names that are wanted and not ours, and why
	held     []netip.Addr // would be removed if a majority of the listed addresses were live
	majority bool
}

// decide computes the changes by these rules:
//
//   - A record set without this cluster's marker is never changed.
//   - A master that sees more than half of the listed addresses alive makes the records match its view.
//   - Any other master may be partitioned. It adds the addresses it sees, and removes only those in gone, which are known to belong to
//     no instance and count as neither listed nor wanted.
//   - Such a master does not add back addresses that others removed, because the majority is elsewhere.
//   - The API name always keeps an address.
//
// Any two majorities of one list have a node in common, so at most one side of a partition removes addresses.
func decide(cluster string, l listing, v View, gone, removed []netip.Addr) decision {
	listed := without(l.addresses(), gone)
	living := 0
	for _, a := range listed {
		if slices.Contains(v.Live, a) {
			living++
		}
	}
	d := decision{majority: len(listed) == 0 || 2*living > len(listed)}
	api := fqdn(peer.APIName(cluster))
	l = maps.Clone(l)
	for name := range v.Names {
		l.at(key{name, "A"})
		l.at(key{name, "AAAA"})
	}
	keys := slices.SortedFunc(maps.Keys(l), func(a, b key) int { return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.kind, b.kind)) })
	for _, k := range keys {
		s := l[k]
		wanted := family(k.kind, v.Names[k.name])
		switch {
		case s.foreign != "":
			if len(wanted) > 0 {
				d.foreign = append(d.foreign, k.String()+": "+s.foreign)
			}
			continue
		case k.name == api && len(v.Names[api]) == 0:
			continue
		}
		if !d.majority {
			current := without(s.addresses(), gone)
			d.held = append(d.held, without(current, wanted)...)
			wanted = normalizeAddrs(append(current, without(without(wanted, removed), gone)...))
		}
		d.changes = append(d.changes, s.changesTo(k, cluster, wanted)...)
	}
	d.held = normalizeAddrs(d.held)
	return d
}

// changesTo returns the changes that give the record set these addresses, or delete it if there are none. The record and its marker are
// deleted exactly as read and then recreated, so the batch fails if either changed in between.
func (s *set) changesTo(k key, cluster string, addresses []netip.Addr) []Change {
	same := s.record != nil && s.record.TTL == recordTTL && slices.Equal(s.addresses(), addresses)
	if same || len(addresses) == 0 && s.marker == nil {
		return nil
	}
	var changes []Change
	for _, old := range []*Record{s.record, s.marker} {
		if old != nil {
			changes = append(changes, Change{Delete, *old})
		}
	}
	if len(addresses) == 0 {
		return changes
	}
	r := Record{Name: k.name, Type: k.kind, TTL: recordTTL}
	for _, a := range addresses {
		r.Values = append(r.Values, a.String())
	}
	return append(changes, Change{Create, r}, Change{Create, newMarker(k.name, k.kind, cluster, s.serial+1)})
}

// apply returns the listing after the changes.
func (l listing) apply(cluster string, changes []Change) listing {
	records := map[key]Record{}
	for _, s := range l {
		for _, r := range []*Record{s.record, s.marker} {
			if r != nil {
				records[key{r.Name, r.Type}] = *r
			}
		}
	}
	for _, c := range changes {
		delete(records, key{c.Record.Name, c.Record.Type})
		if c.Action == Create {
			records[key{c.Record.Name, c.Record.Type}] = c.Record
		}
	}
	return newListing(cluster, slices.Collect(maps.Values(records)))
}

// without returns the addresses in a that are not in b.
func without(a, b []netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(a), func(x netip.Addr) bool { return slices.Contains(b, x) })
}
