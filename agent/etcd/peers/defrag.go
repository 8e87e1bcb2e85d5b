package peers

import (
	"context"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"rekindle/internal/sleep"
)

// Defragmented is the result of one defragmentation.
type Defragmented struct {
	Name          string // of the member; empty: there was nothing to do
	Before, After int64  // bytes of its file
	Took          time.Duration
	Why           string
}

// Defragment defragments the member that is due and waits until it serves again. A leader first transfers leadership, and does not get
// it back.
//
// The member is blocked meanwhile, so two at a time could cost the quorum. Hold the
// restart lock until it returns, even if it fails. It returns once the member is healthy, the time allowed for a slow disk has passed,
// or ctx ends.
func (c *Client) Defragment(ctx context.Context, p DefragPolicy, last map[string]time.Time) (Defragmented, error) {
	step, err := c.DueDefrag(ctx, p, last)
	if err != nil || step.Member.Name == "" {
		return Defragmented{Why: step.Why}, err
	}
	done, err := c.defragment(ctx, step)
	if err != nil {
		return done, fmt.Errorf("defragment %s: %w", step.Member.Name, err)
	}
	return done, nil
}

// DueDefrag returns the step that Defragment would take now.
func (c *Client) DueDefrag(ctx context.Context, p DefragPolicy, last map[string]time.Time) (Step, error) {
	view, err := c.View(ctx)
	if err != nil {
		return Step{}, fmt.Errorf("defragment: %w", err)
	}
	return NextDefrag(view, c.healths(ctx), last, time.Now(), p), nil
}

// slowest is the assumed copy rate of a slow disk, in bytes per second.
const slowest = 5 << 20

func (c *Client) defragment(ctx context.Context, step Step) (Defragmented, error) {
	done := Defragmented{Name: step.Member.Name, Before: step.Member.DBSize, After: step.Member.DBSize, Why: step.Why}
	if step.Successor != 0 {
		if err := c.transferLeadership(ctx, step.Member, step.Successor); err != nil {
			return done, fmt.Errorf("transfer leadership to %x: %w", step.Successor, err)
		}
	}
	limit := 30*time.Second + time.Duration(step.Member.DBSize/slowest)*time.Second
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	c.logger.Info("defragmenting", "member", step.Member.Name, "bytes", step.Member.DBSize, "limit", limit)
	began := time.Now()
	_, failed := c.member(step.Member).maintenance.Defragment(ctx, &pb.DefragmentRequest{})
	// The server keeps defragmenting even if the client stops waiting.
	health, err := c.waitHealthy(ctx, step.Member)
	done.Took = time.Since(began)
	if failed != nil || err != nil {
		return done, errors.Join(rpctypes.Error(failed), err)
	}
	done.After = health.DBSize
	c.logger.Info("defragmented", "member", done.Name, "before", done.Before, "after", done.After, "took", done.Took)
	return done, nil
}

// waitHealthy waits until a member serves and has caught up.
func (c *Client) waitHealthy(ctx context.Context, h Health) (Health, error) {
	for {
		wrong := ""
		health, err := c.member(h).health(ctx)
		if err != nil {
			wrong = err.Error()
		} else if wrong = health.Problem(); wrong == "" {
			return health, nil
		}
		if sleep.For(ctx, 200*time.Millisecond) != nil {
			return health, fmt.Errorf("%s: %w", wrong, context.Cause(ctx))
		}
	}
}
