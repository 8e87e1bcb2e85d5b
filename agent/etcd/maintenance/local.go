package maintenance

import (
	"context"
	"errors"

	clientv3 "go.etcd.io/etcd/client/v3"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/peers"
)

// local is a connection to this node's member, whether or not that leads.
type local struct {
	*Maintainer
	record *etcd.Lineage
	self   peers.Endpoint
	client *peers.Client
	etcd   *clientv3.Client
	health peers.Health // when it was connected
}

// errNoMember means that the lineage is not running, or has no member on this instance.
var errNoMember = errors.New("this node has no member in a running generation")

// connect returns a connection that the caller closes. It needs no quorum.
func (c *Maintainer) connect(ctx context.Context, record *etcd.Lineage) (l *local, err error) {
	if record == nil || record.State != etcd.Running || record.MovedTo != "" || c.mine(record) == nil {
		return nil, errNoMember
	}

	l = &local{Maintainer: c, record: record, self: c.mine(record).Endpoint()}
	if l.client, err = c.Dial(ctx, []peers.Endpoint{l.self}); err != nil {
		return nil, err
	}
	if l.etcd, err = l.client.Local(l.self); err == nil {
		l.health, err = l.client.Health(ctx, l.self)
	}
	if err != nil {
		return nil, errors.Join(err, l.client.Close())
	}
	return l, nil
}

// asFollower calls work if this node's member is a voter that does not lead.
func (c *Maintainer) asFollower(ctx context.Context, work func(*local) error) error {
	limited, cancel := context.WithTimeout(ctx, fenceLimit)
	defer cancel()
	record, _, err := c.Reconciler.RecentLineage(limited, c.Member.Name, 2*fenceFor)
	if err != nil || record == nil || len(record.Members) < 2 {
		return err
	}
	l, err := c.connect(limited, record)
	if errors.Is(err, errNoMember) {
		return nil
	}
	if err != nil {
		return err
	}
	defer l.client.Close()

	if l.health.IsLeader || l.health.Learner {
		return nil
	}
	return work(l)
}

// place returns how many followers have a lower ID. The linearizable member list also proves that the member has caught up.
func (l *local) place(ctx context.Context) (place int, err error) {
	view, err := l.client.View(ctx)
	for _, m := range view.Members {
		if !m.Learner && m.ID != l.health.Leader && m.ID < l.health.ID {
			place++
		}
	}
	return place, err
}

func (l *local) backUp(ctx context.Context, unhurried bool) error {
	spool, err := l.Path(l.Config.SpoolDir)
	if err != nil {
		return err
	}
	taker, err := backup.NewTaker(backup.Options{
		Etcd: l.etcd, Blobs: l.Store, Records: l.Store, Cluster: l.Member.Name, UID: l.record.UID, Generation: l.record.Generation,
		Member: l.self.Name, SpoolDir: spool, Fence: etcd.Fence(l.Store, l.Member.Name, l.record), Log: l.Logger, Unhurried: unhurried,
	})
	if err == nil {
		_, _, err = taker.Take(ctx)
	}
	return err
}
