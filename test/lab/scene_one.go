package main

import (
	"context"
	"errors"
	"fmt"

	"rekindle/test/lab/node"
	"rekindle/test/lab/verify"
)

// one kills the only master. Its Auto Scaling group launches another, which restores etcd from the store. The minions keep running, and a
// new one joins.
func (s *stage) one(ctx context.Context) error {
	lost := s.masters()
	others := s.others()
	client, err := s.etcd.Dial(lost...)
	if err != nil {
		return err
	}
	before, err := s.write(ctx, client, "one")
	if err := errors.Join(err, client.Close()); err != nil {
		return err
	}
	if err := s.stored(ctx, &before); err != nil {
		return err
	}
	running := verify.Keep(others)
	followers, err := s.follow(ctx, lost)
	if err != nil {
		return err
	}
	defer followers.stop()
	killed, err := s.kill(lost)
	if err != nil {
		return err
	}
	client, took, err := s.comeBack(ctx, killed, 1, lost)
	if err != nil {
		return err
	}
	defer client.Close()
	if err := s.picture(ctx, s.masters()[0], "master-rebuilt"); err != nil {
		return err
	}
	if err := errors.Join(s.newMinion(ctx), followers.settle(ctx, killed)); err != nil {
		return err
	}
	return errors.Join(s.compare(ctx, client, "the only master", before, took), followers.told(0), s.goOn(ctx, running))
}

// newMinion adds a minion, which joins through the current master.
func (s *stage) newMinion(ctx context.Context) error {
	old := s.region.Members("minion")
	if len(old) == 0 {
		return nil
	}
	fresh := func() []*node.Node {
		now, _ := s.region.AwaitMembers(ctx, "minion", 0, node.IDs(old)...) //nolint:errcheck // it waits for nothing
		return now
	}
	return s.during("grow", func() string { return s.telling(fresh()) }, func() (string, error) {
		if err := s.region.Cloud.SetDesired("minion", len(old)+1); err != nil {
			return "", err
		}
		nodes, err := s.region.AwaitMembers(ctx, "minion", 1, node.IDs(old)...)
		if err != nil {
			return "", err
		}
		return "the new minion " + nodes[0].ID + " has joined through the new master", node.AllReady(ctx, nodes)
	})
}

// goOn checks that the other nodes were undisturbed, and that the current masters accept their certificates.
func (s *stage) goOn(ctx context.Context, running *verify.Kept) error {
	kept, err := running.Check()
	err = s.told("minions", fmt.Sprintf("all %d processes on the other nodes kept running", kept), err)
	return errors.Join(err, s.checks(func(tell verify.Tell) error {
		return s.suite.Some(ctx, tell, "ready", "kubelet", "identity", "kubelets")
	}))
}
