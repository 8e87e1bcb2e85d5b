package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"rekindle/agent/etcd"
	"rekindle/test/lab/keyspace"
	"rekindle/test/lab/node"
	"rekindle/test/lab/verify"
	"rekindle/test/storm/witness/ledger"
)

// three scales up to three masters, kills the leader under write load, and then kills all three at once.
func (s *stage) three(ctx context.Context) error {
	if err := s.region.Cloud.SetDesired("master", 3); err != nil {
		return err
	}
	if err := s.ready(ctx, "grow", 3, nil); err != nil {
		return err
	}
	client, err := s.etcd.Dial(s.masters()...)
	if err != nil {
		return err
	}
	before, err := s.write(ctx, client, "three")
	if err := errors.Join(err, client.Close()); err != nil {
		return err
	}
	running := verify.Keep(s.others())
	if err := s.loseLeader(ctx, before); err != nil {
		return err
	}
	if err := s.loseAll(ctx); err != nil {
		return err
	}
	kept, err := running.Check()
	return s.told("minions", fmt.Sprintf("all %d processes on the other nodes kept running", kept), err)
}

// loseLeader kills the leader under write load while the minions are connected to it. Acknowledged writes must survive, the generation
// must not change, and etcd must return to three members.
func (s *stage) loseLeader(ctx context.Context, before held) error {
	record, err := s.etcd.Lineage(ctx)
	if err != nil {
		return err
	}
	leader, err := s.leader(ctx)
	if err != nil {
		return err
	}
	rest := s.but([]*node.Node{leader})
	client, err := s.etcd.Dial(rest...)
	if err != nil {
		return err
	}
	defer client.Close()
	followers, err := s.follow(ctx, []*node.Node{leader})
	if err != nil {
		return err
	}
	defer followers.stop()
	writer := ledger.Start(ctx, ledger.Options{Client: client, Prefix: "/writer/", Pause: 10 * time.Millisecond, Limit: 200 * time.Millisecond})
	defer writer.Stop()
	killed, err := s.kill([]*node.Node{leader})
	if err != nil {
		return err
	}
	if err := s.ready(ctx, "replace", 3, []*node.Node{leader}); err != nil {
		return err
	}
	writer.Stop()
	if err := followers.settle(ctx, killed); err != nil {
		return err
	}
	now, err := s.etcd.Lineage(ctx)
	if err != nil {
		return err
	}
	after, err := keyspace.Read(ctx, client, written)
	if err != nil {
		return err
	}
	lost, err := writer.Lost(ctx)
	if err != nil {
		return err
	}
	pause := writer.LongestGap(time.Time{})
	s.losses = append(s.losses, loss{"the leader of three", pause, before.State, after, record.Generation, now.Generation})
	return errors.Join(
		s.told("data", fmt.Sprintf("all %s keys have the values that were written", count(after.Keys)), same(before.State, after)),
		s.told("writes", fmt.Sprintf("etcd acknowledged %s writes meanwhile and lost none; the longest pause was %s",
			count(len(writer.Acked())), duration(pause)), wrongIf(len(lost) > 0, "etcd has lost %d of them", len(lost))),
		s.told("lineage", fmt.Sprintf("the generation is still %d, and etcd has %s", now.Generation, voters(now)),
			wrongIf(now.Generation != record.Generation || now.State != etcd.Running || voters(now) != "3 voters", "%+v", now)),
		followers.told(goOnLimit),
	)
}

// leader returns the master that runs the etcd leader.
func (s *stage) leader(ctx context.Context) (*node.Node, error) {
	for _, n := range s.masters() {
		client, err := s.etcd.Dial(n)
		if err != nil {
			return nil, err
		}
		about, err := client.Status(ctx, client.Endpoints()[0])
		if err := errors.Join(err, client.Close()); err != nil {
			return nil, fmt.Errorf("%s: %w", n.ID, err)
		}
		if about.Leader == about.Header.MemberId {
			return n, nil
		}
	}
	return nil, errors.New("no master runs etcd's leader")
}

// loseAll kills all masters at once.
func (s *stage) loseAll(ctx context.Context) error {
	lost := s.masters()
	client, err := s.etcd.Dial(lost...)
	if err != nil {
		return err
	}
	before, err := s.write(ctx, client, "all")
	if err := errors.Join(err, client.Close()); err != nil {
		return err
	}
	if err := s.stored(ctx, &before); err != nil {
		return err
	}
	followers, err := s.follow(ctx, lost)
	if err != nil {
		return err
	}
	defer followers.stop()
	killed, err := s.kill(lost)
	if err != nil {
		return err
	}
	client, took, err := s.comeBack(ctx, killed, len(lost), lost)
	if err != nil {
		return err
	}
	defer client.Close()
	if err := errors.Join(s.picturesOfAll(ctx), followers.settle(ctx, killed)); err != nil {
		return err
	}
	return errors.Join(s.compare(ctx, client, "all three masters", before, took), followers.told(0))
}

// picturesOfAll draws the boot timelines of the master that restored etcd and of those that joined it.
func (s *stage) picturesOfAll(ctx context.Context) error {
	record, err := s.etcd.Lineage(ctx)
	if err != nil {
		return err
	}
	joined := 0
	for _, n := range s.masters() {
		name := "all-restored"
		if record.Members[0].Instance != n.ID {
			joined++
			name = fmt.Sprintf("all-joined-%d", joined)
		}
		if err := s.picture(ctx, n, name); err != nil {
			return err
		}
	}
	return nil
}
