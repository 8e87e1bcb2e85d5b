package admin

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/etcd/peers"
)

// ForeignMembers returns the record's entries for the members of another tool's etcd. locate returns the IP address of a member's URL.
func ForeignMembers(view peers.View, locate func(name, url string) (string, error)) (all []etcd.Member, err error) {
	var errs []error
	for _, m := range view.Members {
		entry, err := foreignMember(m, locate)
		all, errs = append(all, entry), append(errs, err)
	}
	slices.SortFunc(all, func(a, b etcd.Member) int { return strings.Compare(a.Name, b.Name) })
	if len(slices.CompactFunc(slices.Clone(all), func(a, b etcd.Member) bool { return a.Name == b.Name })) < len(all) {
		errs = append(errs, errors.New("two members have the same name: give each its own --name, and restart it"))
	}
	return all, errors.Join(errs...)
}

func foreignMember(m peers.Member, locate func(name, url string) (string, error)) (etcd.Member, error) {
	id := strconv.FormatUint(m.ID, 16)
	entry := etcd.Member{Name: m.Name, Instance: etcd.Foreign, ID: id}
	peer, client := slices.IndexFunc(m.PeerURLs, isRemote), slices.IndexFunc(m.ClientURLs, isRemote)
	switch {
	case m.Name == "" || m.Learner:
		entry.Name = id
		return entry, fmt.Errorf("member %s is still joining: wait for it, or run `etcdctl member remove %[1]s`", id)
	case peer != 0: // masters give a new member the first URL of each
		return entry, fmt.Errorf("%s has the peer URL %s, which no other machine reaches: let it listen on its address, and run "+
			"`etcdctl member update %s --peer-urls=https://ADDRESS:2380`", m.Name, strings.Join(m.PeerURLs, ","), id)
	case client < 0:
		return entry, fmt.Errorf("%s advertises no client URL that another machine reaches: correct its --advertise-client-urls", m.Name)
	}

	var err error
	entry.PeerURL, entry.ClientURL = m.PeerURLs[peer], m.ClientURLs[client]
	entry.Address, err = locate(m.Name, entry.PeerURL)
	return entry, err
}

func isRemote(url string) bool {
	return !slices.ContainsFunc([]string{"localhost", "127.0.0.1", "0.0.0.0", "[::1]", "[::]"}, func(host string) bool {
		return strings.Contains(url, "://"+host+":")
	})
}

// CheckForeignHealth fails unless each member has answered as masters will ask it, and runs a version that they can join.
func CheckForeignHealth(members []etcd.Member, live LiveStatus) error {
	var errs []error
	for _, m := range members {
		health, answers := live.Health[m.Name]
		switch {
		case !answers:
			errs = append(errs, fmt.Errorf("%s does not answer at %s (%s): %w", m.Name, m.ClientURL, m.Address, live.Silent[m.Name]))
		case health.Problem() != "":
			errs = append(errs, fmt.Errorf("%s %s", m.Name, health.Problem()))
		default:
			if err := datadir.CheckForeignVersion(health.Version); err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", m.Name, err))
			}
		}
	}
	return errors.Join(errs...)
}

// AdoptLiving returns the record with which masters join a living etcd. During a move it only updates the foreign members' addresses,
// because their tool may have replaced an instance. The members have passed CheckForeignHealth, so none of them stays marked as lost.
func (p StoreState) AdoptLiving(members []etcd.Member) (*etcd.Lineage, error) {
	if p.Record.HasForeign() && p.Record.Move == "" {
		return p.relocated(members)
	}

	record, err := p.arrivalRecord()
	if err != nil {
		return nil, err
	}
	record.Members = members
	return record, nil
}

func (p StoreState) relocated(members []etcd.Member) (*etcd.Lineage, error) {
	record := *p.Record
	record.Members = slices.Clone(record.Members)
	known := 0
	for _, now := range members {
		if was := record.Named(now.Name); was != nil && was.IsForeign() && (was.ID == now.ID || was.ID == "") {
			was.Address, was.ClientURL = now.Address, now.ClientURL
			was.Lost = ""
			known++
		}
	}
	if known == 0 {
		return nil, fmt.Errorf("the store is moving in another etcd, with %s: correct the endpoint, or run `rekindle move back` first",
			etcd.Names(record.Members))
	}
	return &record, nil
}

// ParseAddresses reads NAME=ADDRESS. It ignores the instance in NAME=INSTANCE@ADDRESS, since a foreign member may change its instance.
func ParseAddresses(all []string) (map[string]string, error) {
	addresses := map[string]string{}
	for _, text := range all {
		name, at, _ := strings.Cut(text, "=")
		ip, err := netip.ParseAddr(at[strings.LastIndex(at, "@")+1:])
		if err != nil || name == "" || addresses[name] != "" {
			return nil, fmt.Errorf("--member %q: use NAME=ADDRESS with an IP address, once for each member", text)
		}
		addresses[name] = ip.String()
	}
	return addresses, nil
}
