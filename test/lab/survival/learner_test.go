package survival

import (
	"context"
	"fmt"
	"net/http"
	"testing"

	"rekindle/agent/store/storekey"
	"rekindle/test/fake/s3"
)

// The only voter is lost while another master joins. That master's agent gets as far as each of its writes to the lineage.
func TestVoterLostInAJoin(t *testing.T) {
	t.Parallel()
	for writes, state := range map[int]string{1: "learner", 2: "promoted"} {
		t.Run(state, func(t *testing.T) {
			survive(t, Shape{Masters: 1, Long: true}, func(ctx context.Context, c *Cluster) { c.loseVoterInJoin(ctx, t, writes) })
		})
	}
}

func (c *Cluster) loseVoterInJoin(ctx context.Context, t *testing.T, writes int) {
	first := c.Ready(ctx, 1)
	client := c.Client(first...)
	written := c.Write(ctx, client, "before", 50)
	c.Stored(ctx, c.Read(ctx, client).Revision)

	held := c.S3.Faults().Add(s3.Fault{
		Method: http.MethodPut, Path: "/" + bucket + "/" + prefix + "/" + storekey.Lineage("main"), Skip: writes, Do: s3.ServerError,
	})
	if err := c.Cloud.SetDesired(c.group(), 2); err != nil {
		t.Fatal(err)
	}
	c.Await(ctx, "the join is held up", func() error { return atLeast(held.Hits(), 1) })
	// The boot and the member's watcher can both send a write. The second is then held up, while the first one's step is still under way.
	c.Await(ctx, "etcd has the new member", func() error { return c.isJoining(ctx, writes == 1) })

	c.End(first...)
	held.Remove()
	client = c.Client(c.Converge(ctx, 2)...)
	c.Whole(ctx, client, 2)
	c.Read(ctx, client).Holds(t, written)
	c.Generation(2)
}

// isJoining returns an error unless etcd has a second member that has started, and is a learner or not.
func (c *Cluster) isJoining(ctx context.Context, learner bool) error {
	list, err := c.Client(c.Masters()[0]).MemberList(ctx)
	if err != nil {
		return err
	}

	started, learners := 0, 0
	for _, m := range list.Members {
		if m.Name != "" {
			started++
		}
		if m.IsLearner {
			learners++
		}
	}
	if started != 2 || learner != (learners == 1) {
		return fmt.Errorf("etcd's members are %v", list.Members)
	}
	return nil
}
