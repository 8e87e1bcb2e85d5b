package member

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/etcd"
	"rekindle/agent/plan"
)

// Announce records that this node's members are about to leave, and waits for the end of another member's restart.
func (m Local) Announce(ctx context.Context) error {
	if len(m.settings.Members) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, restartEndsWithin)
	defer cancel()

	if !m.hasSuccessor(ctx) { // a successor takes its vote when it sees the record, so Leave writes it as late as possible
		if err := recordDeparture(ctx, m.cloud.Records, m.cloud.Instance.ID); err != nil {
			return err
		}
	}
	return awaitRestart(ctx, m.cloud.Records, m.cloud.Instance.ID, m.Logger)
}

// Leave takes this node's members out of their clusters. A member on an EBS volume stays if the instance is terminated, because its
// successor continues with the volume.
func (m Local) Leave(ctx context.Context, terminated bool) error {
	leaving := slices.DeleteFunc(slices.Clone(m.settings.Members), func(e plan.Etcd) bool { return terminated && onVolume(m.volumes, e) })
	if len(leaving) == 0 {
		return nil
	}

	errs := []error{m.handOver(ctx)}
	for _, member := range leaving {
		err := m.reconciler.Leave(ctx, member, func() { m.stepDownToLeave(ctx, member) })
		if !errors.Is(err, etcd.ErrLastMember) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// stepsDownWithin bounds the transfer of leadership before a removal. It covers the wait for a silent member; more delays the removal.
const stepsDownWithin = 10 * time.Second

func (m Local) stepDownToLeave(ctx context.Context, member plan.Etcd) {
	ctx, cancel := context.WithTimeout(ctx, stepsDownWithin)
	defer cancel()
	if err := m.stepDown(ctx, member); err != nil {
		m.Logger.Warn("etcd may have to elect another leader when this member has left", "etcd", member.Name, "error", err)
	}
}

func onVolume(volumes []config.EBSVolume, member plan.Etcd) bool {
	return slices.ContainsFunc(volumes, func(v config.EBSVolume) bool { return strings.HasPrefix(member.DataDir+"/", v.Path+"/") })
}

// StepDown makes this node's members transfer leadership of their clusters.
func (m Local) StepDown(ctx context.Context) error {
	var errs []error
	for _, member := range m.settings.Members {
		errs = append(errs, m.stepDown(ctx, member))
	}
	return errors.Join(errs...)
}

func (m Local) stepDown(ctx context.Context, member plan.Etcd) error {
	if etcd.Healthy(ctx, member) != nil {
		return nil //nolint:nilerr // it does not lead
	}
	record, err := m.reconciler.Lineage(ctx, member.Name)
	if err != nil || record == nil {
		return err
	}
	own := ""
	all := record.Endpoints()
	for _, each := range record.Members {
		if each.Instance == m.cloud.Instance.ID {
			own = each.Name
		}
	}
	if own == "" || len(all) < 2 {
		return nil
	}
	client, err := m.Dial(ctx, m.cloud.Instance.PrivateIPv4, member, all)
	if err != nil {
		return err
	}
	return errors.Join(client.StepDown(ctx, own), client.Close())
}
