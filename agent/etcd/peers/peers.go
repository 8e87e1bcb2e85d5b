// Package peers is a client for the running members of an etcd cluster. It lists them, checks their health, and requests the changes that
// etcd itself has to make.
package peers

import "context"

// Endpoint is the client address of a member.
type Endpoint struct {
	Name    string
	URL     string // its client URL: https://<member>.<etcd cluster>.etcd.internal.<cluster>:2379
	Address string // the IP address of the URL's host; DNS is not used
}

// Member is an entry in etcd's member list.
type Member struct {
	ID         uint64
	Name       string // empty: it never started
	PeerURLs   []string
	ClientURLs []string
	Learner    bool
}

// View is a member list confirmed by a quorum.
type View struct {
	ClusterID uint64
	Members   []Member
}

// Cluster reads and changes the membership. Every method needs a quorum. After an error other than those listed below, the change may or
// may not have been made.
type Cluster interface {
	// View returns a linearizable member list. Success proves a quorum; an error proves nothing.
	View(ctx context.Context) (View, error)
	// Progress returns the leader's view of each member's log.
	Progress(ctx context.Context) ([]Progress, error)
	// AddLearner returns the new member's id; ErrExists when its URL is taken.
	AddLearner(ctx context.Context, peerURL string) (uint64, error)
	// Promote makes a learner a voter. It returns ErrNotReady while the learner lags, and ErrNotLearner if it is already a voter.
	Promote(ctx context.Context, id uint64) error
	// Remove removes a member for good; ErrNotFound when there is none.
	Remove(ctx context.Context, id uint64) error
	// Update changes a member's peer URL.
	Update(ctx context.Context, id uint64, peerURL string) error
	// Attended reports whether a member's agent answers a roll call. It is also true of a full database, which takes no more writes.
	Attended(ctx context.Context, id uint64) bool
	Close() error
}
