package peers

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// StepDown transfers leadership from the named member to the follower with the highest applied index, and waits for the transfer. It does
// nothing if the member is not the leader. Without it, stopping the leader blocks writes for an election timeout.
func (c *Client) StepDown(ctx context.Context, name string) error {
	all := c.healths(ctx)
	i := slices.IndexFunc(all, func(h Health) bool { return h.Name == name && h.IsLeader })
	if i < 0 {
		return nil
	}
	leader := all[i]
	to := successor(slices.DeleteFunc(all, func(h Health) bool { return h.Learner || h.Problem() != "" }))
	if to == 0 {
		return errors.New("no other member can lead")
	}
	if err := c.handOver(ctx, leader, to); err != nil {
		return fmt.Errorf("hand leadership over to %x: %w", to, err)
	}
	return nil
}
