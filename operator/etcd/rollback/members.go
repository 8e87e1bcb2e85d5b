package rollback

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"rekindle/agent/aws"
	"rekindle/agent/etcd"
	"rekindle/agent/status"
	"rekindle/operator/etcd/admin"
)

// checkAllAnswer fails if the members would stop and then wait for one that is silent.
func (c *Command) checkAllAnswer(ctx context.Context) error {
	if c.IgnoreSilent {
		return nil
	}
	path, err := c.Path(c.PeersPath)
	if err = errors.Join(err, c.Refresh(ctx)); err != nil {
		return err
	}

	if c.Record == nil {
		return fmt.Errorf("nothing was done: %s", c.Title())
	}

	live, _ := c.QueryMembers(ctx)
	states, _ := c.Instances(ctx, c.Record.Instances()) // without EC2, no silent member is excused
	members := admin.MemberStates(c.Record, live, states)
	var known []status.Peer
	if peers, err := status.ReadPeers(path); err == nil {
		if peers.Stale(time.Now()) && len(members) > 1 {
			return errors.New("nothing was done: the other members would stop, and wait for this node's agent: run `systemctl start rekindle`")
		}
		known = peers.Peers
	}
	if silent := admin.SilentVoters(members, known); len(silent) > 0 {
		return fmt.Errorf("nothing was done: all members would stop, and wait for %s; mend or terminate that instance, "+
			"declare it lost with `rekindle etcd recover`, or give --ignore-silent", strings.Join(silent, ", and for "))
	}
	c.warnOfEnding(members)
	return nil
}

// warnOfEnding names the members that are shutting down. Their agents may end before they have recorded their stop.
func (c *Command) warnOfEnding(members []admin.MemberState) {
	var ending []string
	for _, m := range members {
		if m.EC2 == aws.ShuttingDown && m.Lost == "" {
			ending = append(ending, m.Instance)
		}
	}
	if len(ending) > 0 {
		c.Printf("warning: all members stop, and may wait until EC2 has terminated %s. If it cannot, run `%s`",
			strings.Join(ending, ", "), etcd.RecoverCommand(ending, ""))
	}
}

// checkLocalMember fails unless this node runs a member. A rollback backs up the current state through that member.
func (c *Command) checkLocalMember() error {
	if c.Member == nil {
		return fmt.Errorf("this node has no member of etcd %s, and a rollback first backs one up: "+
			"run it without --store or REKINDLE_STORE on a node that has one, see `rekindle etcd members`", c.Operator.Cluster)
	}
	_, err := c.Self()
	return err
}
