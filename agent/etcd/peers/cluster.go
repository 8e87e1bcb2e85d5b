package peers

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/pkg/v3/types"

	"rekindle/internal/sleep"
)

// View queries all endpoints in parallel and returns the first linearizable member list. The first View pins the Client
// to the cluster that responded. View returns ErrOtherServer if all endpoints belong to other clusters.
func (c *Client) View(ctx context.Context) (View, error) {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	view, err := first(ctx, c.conns, func(ctx context.Context, conn *memberConn) (View, error) {
		response, err := conn.list(ctx)
		if err != nil {
			return View{}, err
		}
		return viewOf(response), c.checkCluster(response.Header.ClusterId)
	})
	if err != nil {
		return View{}, fmt.Errorf("member list: %w", err)
	}
	c.cluster.CompareAndSwap(0, view.ClusterID)
	return view, nil
}

// AddLearner implements Cluster.
func (c *Client) AddLearner(ctx context.Context, peerURL string) (id uint64, err error) {
	if _, err := types.NewURLs([]string{peerURL}); err != nil {
		return 0, fmt.Errorf("add %s: request not sent: %w", peerURL, err)
	}
	err = c.change(ctx, "add "+peerURL, func(ctx context.Context, conn *memberConn) error {
		response, err := conn.cluster.MemberAdd(ctx, &pb.MemberAddRequest{PeerURLs: []string{peerURL}, IsLearner: true})
		if err != nil {
			return err
		}
		id = response.Member.ID
		return nil
	})
	if errors.Is(err, ErrNotFound) {
		// Member IDs are derived from the URL and the current second, and a removed ID is never reused.
		return 0, fmt.Errorf("add %s: the same URL was added and removed within this second: try again", peerURL)
	}
	return id, err
}

// Promote implements Cluster.
func (c *Client) Promote(ctx context.Context, id uint64) error {
	return c.change(ctx, fmt.Sprintf("promote %x", id), func(ctx context.Context, conn *memberConn) error {
		_, err := conn.cluster.MemberPromote(ctx, &pb.MemberPromoteRequest{ID: id})
		return err
	})
}

// Remove implements Cluster.
func (c *Client) Remove(ctx context.Context, id uint64) error {
	return c.change(ctx, fmt.Sprintf("remove %x", id), func(ctx context.Context, conn *memberConn) error {
		c.unseat(ctx, conn, id)
		_, err := conn.cluster.MemberRemove(ctx, &pb.MemberRemoveRequest{ID: id})
		return err
	})
}

// Update implements Cluster.
func (c *Client) Update(ctx context.Context, id uint64, peerURL string) error {
	return c.change(ctx, fmt.Sprintf("update %x", id), func(ctx context.Context, conn *memberConn) error {
		_, err := conn.cluster.MemberUpdate(ctx, &pb.MemberUpdateRequest{ID: id, PeerURLs: []string{peerURL}})
		return err
	})
}

// change sends a request to one member, once. It does not retry, because the first attempt may have taken effect.
func (c *Client) change(ctx context.Context, what string, do func(context.Context, *memberConn) error) error {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	if c.cluster.Load() == 0 {
		if _, err := c.View(ctx); err != nil {
			return fmt.Errorf("%s: request not sent: %w", what, err)
		}
	}
	conn, err := c.target(ctx)
	if err != nil {
		return fmt.Errorf("%s: request not sent: %w", what, err)
	}
	if err := do(ctx, conn); err != nil {
		return fmt.Errorf("%s: %s: %w", what, conn.Name, explain(err))
	}
	return nil
}

// target returns the leader or, if no endpoint is the leader, a voter that has one. It waits for an election until ctx ends.
func (c *Client) target(ctx context.Context) (*memberConn, error) {
	for {
		conn, err := c.seek(ctx)
		if err == nil || errors.Is(err, ErrOtherServer) {
			return conn, err
		}
		if sleep.For(ctx, 100*time.Millisecond) != nil {
			return nil, err
		}
	}
}

// seek gives the leader a grace period to respond before it settles for another voter.
func (c *Client) seek(ctx context.Context) (*memberConn, error) {
	conn, err := first(ctx, c.conns, func(ctx context.Context, conn *memberConn) (*memberConn, error) {
		health, err := conn.health(ctx)
		if err == nil {
			err = c.checkCluster(health.ClusterID)
		}
		switch {
		case err != nil:
			return nil, err
		case health.Leader == 0:
			return nil, errors.New("no leader")
		case health.Learner:
			return nil, errors.New("a learner")
		case !health.IsLeader:
			err = sleep.For(ctx, grace)
		}
		return conn, err
	})
	if err != nil {
		return nil, fmt.Errorf("no voter has a leader: %w", err)
	}
	return conn, nil
}

// checkCluster returns ErrOtherServer if the Client is pinned to a different cluster ID.
func (c *Client) checkCluster(cluster uint64) error {
	if want := c.cluster.Load(); want != 0 && cluster != want {
		return fmt.Errorf("%w: its cluster id is %x, not %x", ErrOtherServer, cluster, want)
	}
	return nil
}

// list requests a linearizable member list from one member. It retries during elections until ctx ends, but gives up sooner on
// connection errors.
func (conn *memberConn) list(ctx context.Context) (*pb.MemberListResponse, error) {
	began := time.Now()
	for {
		response, err := conn.cluster.MemberList(ctx, &pb.MemberListRequest{Linearizable: true})
		if err == nil {
			return response, nil
		}
		err = rpctypes.Error(err)
		if !isTransient(err) && (!unconnected(err) || time.Since(began) > grace) {
			return nil, err
		}
		if sleep.For(ctx, 100*time.Millisecond) != nil {
			return nil, err
		}
	}
}

func viewOf(response *pb.MemberListResponse) View {
	view := View{ClusterID: response.Header.ClusterId}
	for _, m := range response.Members {
		view.Members = append(view.Members, Member{
			ID: m.ID, Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, Learner: m.IsLearner,
		})
	}
	return view
}

// first queries all members in parallel and returns the first successful result, or all of their errors.
func first[T any](ctx context.Context, conns []*memberConn, ask func(context.Context, *memberConn) (T, error)) (T, error) {
	ctx, cancel := context.WithCancel(ctx)
	var group sync.WaitGroup
	defer group.Wait()
	defer cancel()
	type answer struct {
		value T
		err   error
	}
	answers := make(chan answer, len(conns))
	for _, conn := range conns {
		group.Go(func() {
			value, err := ask(ctx, conn)
			if err != nil {
				err = fmt.Errorf("%s: %w", conn.Name, err)
			}
			answers <- answer{value, err}
		})
	}
	var failed failures
	for range conns {
		a := <-answers
		if a.err == nil {
			return a.value, nil
		}
		failed = append(failed, a.err)
	}
	var none T
	return none, failed
}
