package etcd

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"rekindle/agent/etcd/datadir"
	"rekindle/agent/etcd/peers"
)

// The states of a lineage.
const (
	Creating  = "creating"  // its holder may start the first member; nobody else may start anything
	Restoring = "restoring" // its holder makes the first member of a new generation from a backup
	Rescuing  = "rescuing"  // its holder makes the first member of a new generation from its own data
	Running   = "running"   // the cluster has served, so a master without data must never create it again
)

// Lineage is the record that identifies the authoritative etcd cluster.
type Lineage struct {
	UID        string     `json:"uid"`
	Generation int        `json:"generation"` // grows with every take-over, restore and rescue, from 1
	State      string     `json:"state"`
	Holder     LastWriter `json:"holder"`
	Token      string     `json:"token"` // etcd's initial-cluster-token; holds the generation, so generations cannot merge
	Members    []Member   `json:"members"`
	// Change is the membership change in progress. There is at most one.
	Change *Change `json:"change,omitempty"`
	// Backup is what the generation was restored from.
	Backup string `json:"backup,omitempty"`
	// Former lists the previous generation's members during a rescue, so that another survivor can take over if the holder dies.
	Former           []Member `json:"former,omitempty"`
	FormerGeneration int      `json:"formerGeneration,omitempty"`
	// Rollback is the most recent rollback that an operator requested.
	Rollback *Rollback `json:"rollback,omitempty"`

	// Store names the store that the record belongs to, so in any other it is a copy. Region is that store's. A record that an
	// early release has stored lacks both, until a member adds them.
	Store  string `json:"store,omitempty"`
	Region string `json:"region,omitempty"`
	// Origin is set if the cluster came from another store.
	Origin *Origin `json:"origin,omitempty"`
	// MovedTo names the store that the cluster has failed over to. Nothing runs on this one any more.
	MovedTo string `json:"movedTo,omitempty"`

	// Move is Importing, Imported or Returned while an operator moves the cluster in. The next generation drops it.
	Move string `json:"move,omitempty"`
}

// LastWriter identifies the instance that last changed the record. The nonce lets a writer recognise its own write after a retry.
type LastWriter struct {
	Instance string `json:"instance"`
	Nonce    string `json:"nonce"`
}

// Member is a voter or learner of the cluster. The record is written ahead of etcd, so none is ever missing here.
type Member struct {
	Name      string `json:"name"`
	Instance  string `json:"instance"`
	Address   string `json:"address,omitempty"` // the IP address of the URLs' host name, for the hosts file
	PeerURL   string `json:"peerURL"`
	ClientURL string `json:"clientURL,omitempty"`
	Learner   bool   `json:"learner,omitempty"`
	// ID is a voter's etcd member ID in hexadecimal, once known. A node that rejoins keeps its name but gets a new ID.
	ID string `json:"id,omitempty"`
	// Lost is set if the data is permanently lost. It names the source of that report: "disk" (the member itself) or "operator".
	Lost string `json:"lost,omitempty"`
	// Position is the end of the member's log. The member writes it after stopping because the quorum is lost.
	Position *datadir.Position `json:"position,omitempty"`
}

// Endpoint returns the member's client endpoint.
func (m Member) Endpoint() peers.Endpoint {
	return peers.Endpoint{Name: m.Name, URL: m.ClientURL, Address: m.Address}
}

// The kinds of a change.
const (
	Add     = "add"
	Remove  = "remove"
	Promote = "promote"
)

// Change is a change of membership that an instance carries out.
type Change struct {
	Kind     string `json:"kind"`
	Member   string `json:"member"`
	Instance string `json:"instance"`
	// Also lists dead members that are removed together with Member. etcd refuses to remove Member until these are gone.
	Also []string `json:"also,omitempty"`
}

// removes reports whether the change removes the named member.
func (c *Change) removes(name string) bool {
	return c != nil && c.Kind == Remove && (c.Member == name || slices.Contains(c.Also, name))
}

// ParseLineage parses a record. An invalid record is an error and is never treated as absent.
func ParseLineage(data []byte) (*Lineage, error) {
	var record Lineage
	if err := json.Unmarshal(data, &record); err != nil {
		return nil, fmt.Errorf("lineage: %w", err)
	}
	switch {
	case record.UID == "":
		return nil, fmt.Errorf("lineage: uid is empty")
	case record.Generation < 1:
		return nil, fmt.Errorf("lineage: generation %d: must be at least 1", record.Generation)
	case record.Token == "":
		return nil, fmt.Errorf("lineage: token is empty")
	case record.Holder.Instance == "":
		return nil, fmt.Errorf("lineage: holder is empty")
	case !slices.Contains([]string{Creating, Restoring, Rescuing, Running}, record.State):
		return nil, fmt.Errorf("lineage: state %q is not supported by this version", record.State)
	case record.State != Running && len(record.Members) != 1:
		return nil, fmt.Errorf("lineage: %s with %d members: must be one", record.State, len(record.Members))
	}
	seen := map[string]bool{}
	for _, m := range record.Members {
		if m.Name == "" || m.Instance == "" || m.PeerURL == "" || seen[m.Name] {
			return nil, fmt.Errorf("lineage: member %q on %q: incomplete, or listed twice", m.Name, m.Instance)
		}
		seen[m.Name] = true
	}
	if c := record.Change; c != nil && (c.Member == "" || c.Instance == "" || !slices.Contains([]string{Add, Remove, Promote}, c.Kind)) {
		return nil, fmt.Errorf("lineage: change %q of %q by %q is not supported by this version", c.Kind, c.Member, c.Instance)
	}
	return &record, nil
}

func (l *Lineage) encode() ([]byte, error) {
	data, err := json.MarshalIndent(l, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("lineage: %w", err)
	}
	return append(data, '\n'), nil
}

// clone returns a copy that the caller may modify.
func (l *Lineage) clone() *Lineage {
	c := *l
	c.Members, c.Former = slices.Clone(l.Members), slices.Clone(l.Former)
	if l.Change != nil {
		change := *l.Change
		change.Also = slices.Clone(change.Also)
		c.Change = &change
	}
	return &c
}

// Named returns a pointer to the entry with the given name, or nil.
func (l *Lineage) Named(name string) *Member {
	return find(l.Members, func(m Member) bool { return m.Name == name })
}

// on returns a pointer to the entry of the member on the given instance, or nil.
func (l *Lineage) on(instance string) *Member {
	return find(l.Members, func(m Member) bool { return m.Instance == instance })
}

func find(members []Member, match func(Member) bool) *Member {
	if i := slices.IndexFunc(members, match); i >= 0 {
		return &members[i]
	}
	return nil
}

// drop removes a member from the record.
func (l *Lineage) drop(name string) {
	l.Members = slices.DeleteFunc(l.Members, func(m Member) bool { return m.Name == name })
}

// voters returns the members that may have a vote. That includes a learner being promoted, since etcd may already have promoted it.
func (l *Lineage) voters() []Member {
	var all []Member
	for _, m := range l.Members {
		if !m.Learner || l.Change != nil && l.Change.Kind == Promote && l.Change.Member == m.Name {
			all = append(all, m)
		}
	}
	return all
}

// rescuers returns the members that are eligible to rescue the cluster: the voters, or all members if no voter is left.
func (l *Lineage) rescuers(gone func(Member) bool) []Member {
	voters := l.voters()
	if slices.ContainsFunc(voters, func(m Member) bool { return !gone(m) }) {
		return voters
	}
	return l.Members
}

// lostQuorum reports whether the voters that are not gone are too few for a majority. It does not rely on members that are being
// promoted or removed, because they may have no vote. A false positive is safe: a member stops before it records its position, and a
// rescue needs the positions of all remaining members.
func (l *Lineage) lostQuorum(gone func(Member) bool) bool {
	minority := func(set []Member) bool {
		left := 0
		for _, m := range set {
			if !gone(m) {
				left++
			}
		}
		return left <= len(set)/2
	}
	voters := l.voters()
	sure := slices.DeleteFunc(slices.Clone(voters), func(m Member) bool {
		c := l.Change
		return c != nil && !gone(m) && (c.Kind == Promote && c.Member == m.Name || c.removes(m.Name))
	})
	return minority(voters) || minority(sure)
}

// ClusterToken returns etcd's initial cluster token for a generation.
func ClusterToken(uid string, generation int) string { return fmt.Sprintf("%s-g%d", uid, generation) }

// On returns the member's name, and its instance if the two differ.
func (m Member) On() string {
	if m.Name == m.Instance {
		return m.Name
	}
	return m.Name + " on " + m.Instance
}

// Everyone returns the record's members, including those of the previous generation during a rescue.
func (l *Lineage) Everyone() []Member {
	all := slices.Clone(l.Members)
	for _, m := range l.Former {
		if l.Named(m.Name) == nil {
			all = append(all, m)
		}
	}
	return all
}

// Endpoints returns the endpoints of the members that have a client URL and an address.
func (l *Lineage) Endpoints() []peers.Endpoint {
	var all []peers.Endpoint
	for _, m := range l.Members {
		if m.ClientURL != "" && m.Address != "" {
			all = append(all, m.Endpoint())
		}
	}
	return all
}

// Instances returns the IDs of all instances in the record.
func (l *Lineage) Instances() []string {
	ids := []string{l.Holder.Instance}
	for _, m := range slices.Concat(l.Members, l.Former) {
		ids = append(ids, m.Instance)
	}
	if l.Change != nil {
		ids = append(ids, l.Change.Instance)
	}
	return ids
}

// Names lists the names of members, for messages.
func Names(members []Member) string {
	var all []string
	for _, m := range members {
		all = append(all, m.Name)
	}
	if len(all) == 0 {
		return "none"
	}
	return strings.Join(all, ", ")
}
