package admin

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/etcd/peers"
	"rekindle/agent/plan"
)

// Adoptable is the input to Adopt: everything known about a cluster that needs a record.
type Adoptable struct {
	StoreState
	Cluster string // the etcd cluster: main or events
	UID     string // of the newest backup's manifest; empty without a backup

	// The remaining fields are only set on a node that runs etcd members.
	Member    *plan.Etcd // nil: elsewhere
	Instance  string
	LocalData LocalData
	View      *peers.View // of the etcd that runs on the data
	// Others holds the locations of the other members that the data lists, by name.
	Others map[string]Location
}

// LocalData describes the contents of a member's directory.
type LocalData struct {
	Found   datadir.Found
	Self    string         // the member's own name, if the data is sound
	Members []peers.Member // the member list, if the data is sound
}

// InspectLocalData inspects a member's directory as the agent does before starting etcd, and reads its membership.
func InspectLocalData(ctx context.Context, dir string, o datadir.Options) (LocalData, error) {
	found, members, err := datadir.Members(ctx, dir, o)
	h := LocalData{Found: found}
	for _, m := range members {
		if uint64(m.ID) == found.ID {
			h.Self = m.Name
		}
		h.Members = append(h.Members, peers.Member{
			ID: uint64(m.ID), Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, Learner: m.IsLearner,
		})
	}
	return h, err
}

// Location is the instance and address of a member.
type Location struct {
	Instance string
	Address  string // IP; empty: that of its peer URL
}

// Adoption is what is going to be written, and why.
type Adoption struct {
	Record      *etcd.Lineage   // the record to create; nil: it already exists
	Marker      *datadir.Marker // the marker to write next to the data; nil: it already exists, or there is no data
	Explanation []string        // the consequences, for the operator
	// Restores is set if the masters will restore the newest backup.
	Restores bool
	// Replaces is set if Record takes the place of an outdated one.
	Replaces bool
	// Foreign is set if the data has no marker, so that it may come from another tool.
	Foreign bool
}

// ErrNothingToAdopt means that there is neither data nor a backup, or that the cluster already has a record.
var ErrNothingToAdopt = errors.New("nothing to adopt")

// Adopt derives a cluster's record from the data on this node, or else from the newest backup. uid is used if a new lineage is needed.
func Adopt(a Adoptable, uid string) (Adoption, error) {
	state, marker := a.LocalData.Found.State, a.LocalData.Found.Marker
	away := a.Member == nil || state == datadir.Empty
	if a.outdated() {
		return a.replace(uid)
	}
	switch {
	case a.Unknown != nil:
		return Adoption{}, fmt.Errorf("the lineage cannot be read, so there may be one: %w", a.Unknown)
	case a.Record != nil && !away && marker == nil && state == datadir.Sound:
		return a.mark()
	case a.Record != nil && a.Newest == nil && away:
		return Adoption{}, fmt.Errorf("%w: there is %s. If members of it are lost, use `rekindle etcd recover`. No backup is complete. %s",
			ErrNothingToAdopt, Title(a.Record), etcd.HintEmpty)
	case a.Record != nil:
		return Adoption{}, fmt.Errorf("%w: there is %s. If members of it are lost, use `rekindle etcd recover`", ErrNothingToAdopt, Title(a.Record))
	case away:
		return a.fromBackup()
	case state == datadir.Torn:
		return Adoption{}, fmt.Errorf("the data here is torn: %s: no etcd would start from it. Move %s away; adopt then takes the newest backup",
			a.LocalData.Found.Why, datadir.Data(a.Member.DataDir))
	case marker == nil && state == datadir.Busy:
		return Adoption{}, fmt.Errorf("an etcd runs on %s that the agent did not start: stop it, so that its data can be inspected",
			datadir.Data(a.Member.DataDir))
	case marker == nil:
		adoption, err := a.fromData(uid, max(1, a.newest()+1), a.LocalData.Self, a.LocalData.Members)
		adoption.Foreign = err == nil
		return adoption, err
	}
	return a.recreate(*marker)
}

// outdated reports whether a backup or the local data shows that the cluster went on after the record was written.
func (a Adoptable) outdated() bool {
	if a.Record == nil {
		return false
	}
	if a.dataIsNewer() {
		return true
	}
	ahead := a.Newest != nil && (a.Newest.Generation > a.Record.Generation || a.Record.State == etcd.Creating)
	return ahead && a.Record.MovedTo == ""
}

func (a Adoptable) dataIsNewer() bool {
	marker := a.LocalData.Found.Marker
	return marker != nil && marker.UID == a.Record.Unfenced().UID && marker.Generation > a.Record.Generation
}

// replace makes the record that takes an outdated one's place. A copy stays a copy, unless the cluster has run on it.
func (a Adoptable) replace(uid string) (Adoption, error) {
	old, ranHere := a.Record, a.dataIsNewer()
	a.Record = nil
	adoption, err := Adopt(a, uid)
	if err != nil {
		return adoption, err
	}

	adoption.Replaces = true
	adoption.Explanation = slices.Insert(adoption.Explanation, 0, "The lineage is out of date, and is replaced.")
	if !ranHere {
		adoption.Record.Store, adoption.Record.Region, adoption.Record.Origin = old.Store, old.Region, old.Origin
	} else if old.Store != "" && etcd.FailedOverSince(old.Generation, adoption.Record.Generation) { // replicated from the old store
		adoption.Record.Origin = &etcd.Origin{Store: old.Store, Region: old.Region, Unfenced: old.MovedTo == ""}
	}
	return adoption, nil
}

// newest returns the highest generation of any backup.
func (a Adoptable) newest() int { return highestGeneration(a.Backups.Entries) }

func (a Adoptable) fromBackup() (Adoption, error) {
	if a.Newest == nil {
		return Adoption{}, fmt.Errorf("%w: no backup is complete, and there is no data here. Masters create a new cluster automatically; "+
			"for one that exists, give --live ENDPOINT, use `rekindle etcd import`, or run this on the node that has its data. "+
			"They create none in a store that has had one. %s", ErrNothingToAdopt, etcd.HintEmpty)
	}
	generation := a.Newest.Generation
	return Adoption{
		Restores: true,
		Record: &etcd.Lineage{
			UID: a.UID, Generation: generation, State: etcd.Running, Token: etcd.ClusterToken(a.UID, generation),
			Holder: etcd.LastWriter{Instance: a.holder()}, Members: []etcd.Member{},
		},
		Explanation: []string{
			fmt.Sprintf("A record of generation %d without members is written. The first master without data restores backup %s", generation, a.Newest.ID),
			fmt.Sprintf("as generation %d, and the others join it. A master that has data of the lineage stops its etcd and sets the data aside:", generation+1),
			"if there is such a master, run adopt there instead.",
		},
	}, nil
}

func (a Adoptable) holder() string {
	if a.Instance == "" {
		return etcd.ByOperator
	}
	return a.Instance
}

// recreate rebuilds the record of marked data after the record was lost from the store.
func (a Adoptable) recreate(marker datadir.Marker) (Adoption, error) {
	if highest := a.newest(); highest > marker.Generation {
		return Adoption{}, fmt.Errorf("the data here belongs to generation %d, but there are backups of generation %d: it was superseded. "+
			"Run adopt on a master with newer data; if there is none, move %s and %s away, and adopt takes the newest backup",
			marker.Generation, highest, datadir.Data(a.Member.DataDir), datadir.MarkerPath(a.Member.DataDir))
	}
	members := a.LocalData.Members
	if a.LocalData.Found.State == datadir.Busy {
		if a.View == nil {
			return Adoption{}, errors.New("etcd runs here and has no quorum, so it cannot list its members: start the other masters, " +
				"or restore an older version of lineage.json in the bucket")
		}
		members = a.View.Members
	}
	adoption, err := a.fromData(marker.UID, marker.Generation, marker.Member, members)
	if err == nil && marker.Instance == a.Instance {
		adoption.Marker = nil
	}
	return adoption, err
}

// fromData builds the record for the local data, which belongs to the member self and lists the given members.
func (a Adoptable) fromData(uid string, generation int, self string, members []peers.Member) (Adoption, error) {
	record := &etcd.Lineage{UID: uid, Generation: generation, State: etcd.Running, Token: etcd.ClusterToken(uid, generation), Holder: etcd.LastWriter{Instance: a.holder()}}
	var missing []string
	for _, m := range members {
		entry, flags, err := a.entry(m, self)
		if err != nil {
			return Adoption{}, err
		}
		missing = append(missing, flags...)
		record.Members = append(record.Members, entry)
	}
	switch {
	case record.Named(self) == nil:
		return Adoption{}, fmt.Errorf("the data does not list its own member %q among %s: start etcd on it once where it came from", self, etcd.Names(record.Members))
	case len(missing) > 0:
		return Adoption{}, fmt.Errorf("the data has %d members, %s: the record must list all of them. Say where the others are, with %s",
			len(members), etcd.Names(record.Members), strings.Join(missing, " "))
	}
	slices.SortFunc(record.Members, func(x, y etcd.Member) int { return strings.Compare(x.Name, y.Name) })
	return Adoption{Record: record, Marker: a.marker(record, self), Explanation: a.explain(record, self)}, nil
}

func (a Adoptable) marker(record *etcd.Lineage, self string) *datadir.Marker {
	return &datadir.Marker{UID: record.UID, Generation: record.Generation, Member: self, Token: record.Token, Instance: a.Instance}
}

func (a Adoptable) explain(record *etcd.Lineage, self string) []string {
	lines := []string{
		fmt.Sprintf("The data here becomes generation %d of lineage %s, as member %s on this instance. Nothing in it is changed.",
			record.Generation, record.UID, self),
	}
	if len(record.Members) > 1 {
		lines = append(lines, "Every other master that has data of these members needs its marker: run adopt there, too, if its status says `unmarked`.")
	}
	if len(record.Members) > 1 && slices.ContainsFunc(record.Members, func(m etcd.Member) bool { return !a.reachable(m) }) {
		lines = append(lines, "The members' peer URLs are not those of these masters, so they will not find each other. Do not go on: "+
			"bring a snapshot with `rekindle etcd import` instead.")
	}
	return lines
}

// reachable reports whether a member's peer URL leads to it, and is in its certificate.
func (a Adoptable) reachable(m etcd.Member) bool {
	return m.PeerURL == a.Member.PeerURLOf(m.Name) || m.PeerURL == a.Member.PeerURLAt(m.Address)
}

// entry returns the record entry for one of the data's members. flags lists what the operator still has to pass for it.
func (a Adoptable) entry(m peers.Member, self string) (entry etcd.Member, flags []string, err error) {
	if m.Name == "" || len(m.PeerURLs) == 0 {
		// etcd 3.5.1 to 3.5.19 do not persist later updates to an added member (etcd#19557).
		return entry, nil, fmt.Errorf("the data has no name for member %x. If that member has run, this etcd is older than 3.5.20: run 3.5.26 once on all "+
			"members, and adopt then. If it has never started, remove it first, with etcdctl member remove %x", m.ID, m.ID)
	}
	entry = etcd.Member{Name: m.Name, PeerURL: m.PeerURLs[0], Learner: m.Learner}
	at := a.Others[m.Name]
	if m.Name == self {
		at = Location{Instance: a.Instance, Address: a.Member.Address}
	}
	entry.Instance, entry.Address = at.Instance, at.Address
	if entry.Address == "" {
		entry.Address = etcd.AddressIn(entry.PeerURL)
	}
	if entry.Instance == "" || entry.Address == "" {
		return entry, []string{fmt.Sprintf("--member %s=INSTANCE@ADDRESS", m.Name)}, nil
	}
	entry.ClientURL = a.clientURL(m.Name, entry.Address)
	return entry, nil, nil
}

// clientURL uses the member's name if the certificates cover it (their wildcard matches one label), and its address otherwise.
func (a Adoptable) clientURL(name, address string) string {
	if !strings.Contains(name, ".") {
		return a.Member.ClientURLOf(name)
	}
	return a.Member.Scheme + "://" + net.JoinHostPort(address, strconv.Itoa(a.Member.ClientPort))
}

// mark returns the marker for data that the record already lists, because the cluster was adopted on another master.
func (a Adoptable) mark() (Adoption, error) {
	self := a.LocalData.Self
	m := a.Record.Named(self)
	if m == nil || m.Instance != a.Instance || m.Lost != "" {
		return Adoption{}, fmt.Errorf("%w: there is %s, and it does not list the data's member %q on this instance, %s. "+
			"If the data is not this cluster's, move %s away", ErrNothingToAdopt, Title(a.Record), self, a.Instance, datadir.Data(a.Member.DataDir))
	}
	for _, member := range a.LocalData.Members {
		if !slices.ContainsFunc(a.Record.Members, func(r etcd.Member) bool { return slices.Contains(member.PeerURLs, r.PeerURL) }) {
			return Adoption{}, fmt.Errorf("the data has a member %s at %s that the lineage does not list: this is another cluster's data, or it is old. "+
				"Move %s away to let this node join empty", member.Name, strings.Join(member.PeerURLs, ","), datadir.Data(a.Member.DataDir))
		}
	}
	return Adoption{Marker: a.marker(a.Record, self), Explanation: []string{
		fmt.Sprintf("The data here is marked as that of member %s, which the record lists on this instance. Nothing in it is changed.", self),
	}}, nil
}

// ParseLocations reads NAME=INSTANCE or NAME=INSTANCE@ADDRESS.
func ParseLocations(all []string) (map[string]Location, error) {
	at := map[string]Location{}
	for _, text := range all {
		name, rest, ok := strings.Cut(text, "=")
		instance, address, addressed := strings.Cut(rest, "@")
		if !ok || name == "" || instance == "" || at[name].Instance != "" {
			return nil, fmt.Errorf("--member %q: use NAME=INSTANCE@ADDRESS, once for each member", text)
		}
		if addressed {
			ip, err := netip.ParseAddr(address)
			if err != nil {
				return nil, fmt.Errorf("--member %q: %w", text, err)
			}
			address = ip.String()
		}
		at[name] = Location{Instance: instance, Address: address}
	}
	return at, nil
}
