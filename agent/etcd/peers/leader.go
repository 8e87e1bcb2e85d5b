package peers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"rekindle/internal/sleep"
)

// StepDown transfers leadership from the named member to the newest one that stays, and waits for the transfer. It does
// nothing if the member is not the leader. Without it, stopping the leader blocks writes for an election timeout.
func (c *Client) StepDown(ctx context.Context, name string) error {
	all := c.healths(ctx)
	i := slices.IndexFunc(all, func(h Health) bool { return h.Name == name && h.IsLeader })
	if i < 0 {
		return nil
	}
	leader := all[i]

	var candidates []uint64
	for _, h := range slices.Backward(all) { // a group ends its oldest instances first
		if !h.IsLeader && !h.Learner && h.Problem() == "" {
			candidates = append(candidates, h.ID)
		}
	}
	if len(candidates) == 0 {
		return errors.New("no other member can lead")
	}
	if err := c.transferLeadership(ctx, leader, candidates...); err != nil {
		return fmt.Errorf("transfer leadership: %w", err)
	}
	return nil
}

// Leader returns the name of the member that says that it leads, or "".
func (c *Client) Leader(ctx context.Context) string {
	for _, h := range c.healths(ctx) {
		if h.IsLeader {
			return h.Name
		}
	}
	return ""
}

// Lead transfers leadership to the named member, and waits for the transfer.
func (c *Client) Lead(ctx context.Context, name string) error {
	all := c.healths(ctx)
	leader := slices.IndexFunc(all, func(h Health) bool { return h.IsLeader })
	next := slices.IndexFunc(all, func(h Health) bool { return h.Name == name && !h.Learner && h.Problem() == "" })
	switch {
	case leader < 0:
		return errors.New("no member leads")
	case next < 0:
		return fmt.Errorf("%s is not a healthy voter", name)
	case leader == next:
		return nil
	}
	return c.transferLeadership(ctx, all[leader], all[next].ID)
}

// unseat makes a leader step down before it is removed. Otherwise the others would send it their writes until they elect another.
func (c *Client) unseat(ctx context.Context, conn *memberConn, id uint64) {
	ctx, cancel := context.WithTimeout(ctx, c.timeout/2) // the removal needs the rest
	defer cancel()
	health, err := conn.health(ctx)
	if err == nil && health.IsLeader && health.ID == id {
		err = c.StepDown(ctx, health.Name)
	}
	if err != nil {
		c.logger.Debug("a member may be removed while it leads", "error", err)
	}
}

// successor returns the follower with the highest applied index, or 0 if there is none.
func successor(voters []Health) uint64 {
	var best Health
	for _, h := range voters {
		if !h.IsLeader && (best.ID == 0 || h.Applied > best.Applied) {
			best = h
		}
	}
	return best.ID
}

// preferred returns the first candidate whose agent has said that it stays, or else the first whose agent has not said that it leaves,
// or else the first.
func preferred(candidates []uint64, answers map[uint64]string) uint64 {
	rank := map[string]int{answerStays: -1, answerLeaves: 1}
	return slices.MinFunc(candidates, func(a, b uint64) int { return rank[answers[a]] - rank[answers[b]] })
}

// transferLeadership makes the preferred candidate the leader. It waits until the old leader is a follower.
func (c *Client) transferLeadership(ctx context.Context, leader Health, candidates ...uint64) error {
	ctx, cancel := context.WithTimeout(ctx, 2*c.timeout)
	defer cancel()
	conn := c.member(leader)
	answers, release, _ := c.askAgents(ctx, conn) // a full database takes no writes that could suffer
	defer release()

	to := preferred(candidates, answers)
	c.logger.Info("handing over etcd's leadership", "from", leader.Name, "to", fmt.Sprintf("%x", to), "held", len(answers))
	if _, err := conn.maintenance.MoveLeader(ctx, &pb.MoveLeaderRequest{TargetID: to}); err != nil {
		return rpctypes.Error(err)
	}
	for {
		health, err := conn.health(ctx)
		if err == nil && health.Leader != 0 && !health.IsLeader {
			return nil
		}
		if sleep.For(ctx, 100*time.Millisecond) != nil {
			return fmt.Errorf("%s has not become a follower: %w", leader.Name, context.Cause(ctx))
		}
	}
}
