package peers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"rekindle/internal/sleep"
)

// HashOutcome is the outcome of a comparison.
type HashOutcome string

// The outcomes of a comparison.
const (
	Equal         HashOutcome = "equal"
	Differs       HashOutcome = "differs"
	NotComparable HashOutcome = "not comparable"
)

// MemberHash is the hash of one voter's data at a revision.
type MemberHash struct {
	Name            string
	Revision        int64
	CompactRevision int64 // hashes are only comparable if this is equal too
	Hash            uint32
	Err             error // why there is no hash
}

// Comparison is the result of comparing the voters' hashes.
type Comparison struct {
	Outcome  HashOutcome
	Revision int64
	// Minority names the members whose data differs from the majority's. It is empty if no majority agrees, in which case the hashes
	// cannot show whose data is correct.
	Minority []string
	Members  []MemberHash
	Why      string // for NotComparable and Differs
}

const (
	// attempts limits how often a comparison is retried because of compaction.
	attempts = 5
	// hashRate is the assumed hashing rate on a slow disk, in bytes per second.
	hashRate = 20 << 20
)

// CompareHashes compares the voters' hashes at one revision. Hashing reads the whole database, so call it rarely and from one node only.
// A difference is reported once it has been seen twice. An error means that the cluster could not be queried. An unresponsive voter
// makes the result NotComparable, unless the others differ.
func (c *Client) CompareHashes(ctx context.Context) (Comparison, error) {
	var last Comparison
	differed := false
	for range attempts {
		view, err := c.View(ctx)
		if err != nil {
			return Comparison{}, err
		}
		last, err = c.compareOnce(ctx, view)
		if err != nil {
			return Comparison{}, err
		}
		switch {
		case last.Outcome == Equal, last.Outcome == Differs && differed, last.missing():
			return last, nil
		case last.Outcome == Differs:
			differed = true
		}
		if err := sleep.For(ctx, 500*time.Millisecond); err != nil {
			return Comparison{}, err
		}
	}
	return last, nil
}

func (c *Client) compareOnce(ctx context.Context, view View) (Comparison, error) {
	revision, err := c.revision(ctx)
	if err != nil {
		return Comparison{}, err
	}
	all := c.healths(ctx)
	voters := slices.DeleteFunc(view.Members, func(m Member) bool { return m.Learner }) // etcd refuses the request on learners
	hashes := make([]MemberHash, len(voters))
	var group sync.WaitGroup
	for i, m := range voters {
		at := slices.IndexFunc(all, func(h Health) bool { return h.ID == m.ID })
		if at < 0 {
			hashes[i] = MemberHash{Name: m.Name, Err: errors.New("did not report its status")}
			continue
		}
		group.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, c.timeout+time.Duration(all[at].DBSize/hashRate)*time.Second)
			defer cancel()
			hashes[i] = c.member(all[at]).hash(ctx, revision)
		})
	}
	group.Wait()
	return Compare(revision, hashes), nil
}

// revision returns the current revision, using a linearizable read.
func (c *Client) revision(ctx context.Context) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	revision, err := first(ctx, c.conns, func(ctx context.Context, conn *memberConn) (int64, error) {
		response, err := conn.client.Get(ctx, "\x00", clientv3.WithCountOnly())
		if err != nil {
			return 0, err
		}
		return response.Header.Revision, c.checkCluster(response.Header.ClusterId)
	})
	if err != nil {
		return 0, fmt.Errorf("current revision: %w", err)
	}
	return revision, nil
}

// hash returns the member's hash at revision, waiting for the member to reach it.
func (conn *memberConn) hash(ctx context.Context, revision int64) MemberHash {
	for {
		response, err := conn.maintenance.HashKV(ctx, &pb.HashKVRequest{Revision: revision})
		if err == nil {
			return MemberHash{Name: conn.Name, Revision: revision, CompactRevision: response.CompactRevision, Hash: response.Hash}
		}
		err = rpctypes.Error(err)
		if !errors.Is(err, rpctypes.ErrFutureRev) && !isTransient(err) || sleep.For(ctx, 100*time.Millisecond) != nil {
			return MemberHash{Name: conn.Name, Revision: revision, Err: err}
		}
	}
}

func (c Comparison) missing() bool {
	return slices.ContainsFunc(c.Members, func(m MemberHash) bool {
		return m.Err != nil && !errors.Is(m.Err, rpctypes.ErrCompacted)
	})
}

// Compare compares the hashes of all voters at one revision. It is pure.
func Compare(revision int64, members []MemberHash) Comparison {
	c := Comparison{Outcome: NotComparable, Revision: revision, Members: members}
	// Hashes are only comparable at the same compact revision, so different groups may all be correct.
	groups, missing := map[int64][]MemberHash{}, []string{}
	for _, m := range members {
		if m.Err != nil {
			missing = append(missing, fmt.Sprintf("%s: %v", m.Name, m.Err))
			continue
		}
		groups[m.CompactRevision] = append(groups[m.CompactRevision], m)
	}
	for _, group := range groups {
		byHash := map[uint32][]string{}
		for _, m := range group {
			byHash[m.Hash] = append(byHash[m.Hash], m.Name)
		}
		if len(byHash) > 1 {
			c.Outcome, c.Why = Differs, "no majority holds the same data"
			c.findMinority(byHash, len(members))
			return c
		}
	}
	switch {
	case len(members) < 2:
		c.Why = "there is one voter"
	case len(missing) > 0:
		c.Why = fmt.Sprint("no hash of ", missing)
	case len(groups) > 1:
		c.Why = "the voters have not yet compacted to the same revision"
	default:
		c.Outcome = Equal
	}
	return c
}

// findMinority sets Minority. It requires a majority of all voters, not just of those that responded.
func (c *Comparison) findMinority(byHash map[uint32][]string, voters int) {
	for agreed, names := range byHash {
		if len(names) <= voters/2 {
			continue
		}
		for hash, others := range byHash {
			if hash != agreed {
				c.Minority = append(c.Minority, others...)
			}
		}
		slices.Sort(c.Minority)
		c.Why = fmt.Sprintf("%v differ from what %d of %d voters hold", c.Minority, len(names), voters)
		return
	}
}
