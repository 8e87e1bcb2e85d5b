package member

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/peers"
	"rekindle/agent/plan"
)

// CheckQuorum returns an error if stopping this node's etcd members would cost a cluster its quorum.
func (m Local) CheckQuorum(ctx context.Context) error {
	lineage := func(cluster string) (*etcd.Lineage, error) {
		record, err := m.reconciler.Lineage(ctx, cluster)
		if err == nil {
			m.checked.Store(cluster, record)
		}
		return record, err
	}

	err := m.checkQuorum(ctx, lineage, func() (departures, error) { return readDepartures(ctx, m.cloud.Records) })
	if errors.Is(err, etcd.ErrSeemsDown) {
		return nil // the restart may be what mends it
	}
	return err
}

// rereadWithin is how long RecheckQuorum waits for the store, before it uses the lineage that CheckQuorum has read.
const rereadWithin = 2 * time.Second

// RecheckQuorum is CheckQuorum for the holder of the restart lock. A member that leaves counts as healthy, because it waits for that
// lock. A node that is locked out may always restart. It returns etcd.ErrSeemsDown where only that lets CheckQuorum pass.
func (m Local) RecheckQuorum(ctx context.Context) error {
	if m.LockedOut(ctx) {
		return nil
	}
	lineage := func(cluster string) (*etcd.Lineage, error) {
		limited, cancel := context.WithTimeout(ctx, rereadWithin)
		defer cancel()
		record, err := m.reconciler.Lineage(limited, cluster)
		if before, found := m.checked.Load(cluster); err != nil && found {
			return before.(*etcd.Lineage), nil
		}
		return record, err
	}
	return m.checkQuorum(ctx, lineage, func() (departures, error) { return nil, nil })
}

func (m Local) checkQuorum(
	ctx context.Context, lineage func(cluster string) (*etcd.Lineage, error), whoLeaves func() (departures, error),
) error {
	var unsure error
	for _, member := range m.settings.Members {
		if etcd.Healthy(ctx, member) != nil {
			unsure = etcd.ErrSeemsDown
			continue
		}
		record, err := lineage(member.Name)
		if err != nil {
			return err
		}
		if record == nil || record.State != etcd.Running {
			continue
		}

		leaving, err := whoLeaves()
		if err != nil {
			return err
		}
		countHealthy := func(others []peers.Endpoint) (int, error) { return m.healthyMembers(ctx, member, others) }
		switch err := checkSpare(record, m.cloud.Instance.ID, leaving, countHealthy); {
		case errors.Is(err, etcd.ErrSeemsDown):
			unsure = err
		case err != nil:
			return fmt.Errorf("etcd %s: %w", member.Name, err)
		}
	}
	return unsure
}

// checkSpare returns an error if a cluster cannot spare the member on one instance. Members that leave do not count as healthy.
func checkSpare(record *etcd.Lineage, instance string, leaving departures, countHealthy func([]peers.Endpoint) (int, error)) error {
	voters, staying := 0, &etcd.Lineage{}
	for _, m := range record.Members {
		if !m.Learner {
			voters++
		}
		if _, leaves := leaving[m.Instance]; !leaves {
			staying.Members = append(staying.Members, m)
		}
	}
	if voters == 1 {
		return nil
	}

	healthy, err := countHealthy(voterEndpoints(staying, instance))
	switch {
	case err != nil:
		return err
	case len(leaving) > 0 && healthy <= voters/2:
		return fmt.Errorf("without %s, restarting this member would lose quorum: it waits up to %.0f minutes for a successor",
			strings.Join(slices.Sorted(maps.Keys(leaving)), ", "), successorWithin.Minutes())
	case !canRestartVoter(voters, healthy):
		return fmt.Errorf("%d of the %d other members are healthy, so %w", healthy, voters-1, etcd.ErrNoSpare)
	case healthy < voters/2:
		return etcd.ErrSeemsDown
	}
	return nil
}

func (m Local) healthyMembers(ctx context.Context, member plan.Etcd, others []peers.Endpoint) (int, error) {
	if len(others) == 0 {
		return 0, nil
	}
	client, err := m.Dial(ctx, m.cloud.Instance.PrivateIPv4, member, others)
	if err != nil {
		return 0, err
	}
	defer client.Close()
	return client.CountHealthy(ctx), nil
}

// canRestartVoter reports whether a voter may restart, given the number of other healthy voters. It may if a quorum remains, if there is none
// anyway, or if all others are healthy and waiting would not help.
func canRestartVoter(voters, others int) bool {
	quorum := voters/2 + 1
	return others >= quorum || others+1 < quorum || others == voters-1
}
