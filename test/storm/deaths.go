package storm

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"rekindle/agent/etcd"
	"rekindle/test/fake/cloud"
	"rekindle/test/lab/region"
)

// slowEC2 scales EC2's typical delays in the worlds that have them. With all of them, a front would take too long to meet others' effects.
const slowEC2 = 0.25

// delays returns how slow EC2 is. It is always slow with instances that are impaired. A hung system takes longer to shut down than the
// cluster has to become whole, so the masters must end it.
func (s *storm) delays() cloud.Delays {
	d := cloud.Delays{StatusCheck: 10 * time.Second, NoticeImpaired: 20 * time.Second}
	if s.traits.Has("ec2", "slow") {
		d = cloud.Typical.Scaled(slowEC2)
	}
	d.HungShutdown = 2 * wholeWithin
	return d
}

// dying returns an action that happens to one instance in service. A group ignores the status checks of one that is launching, until its
// launch hook times out.
func dying(group string, die func(ctx context.Context, s *storm, h *Happening, i *cloud.Instance) error) action {
	return func(ctx context.Context, s *storm, h *Happening) error {
		members := s.Cloud.Group(group).Members
		all := slices.DeleteFunc(s.running(group), func(i *cloud.Instance) bool {
			return !slices.ContainsFunc(members, func(m cloud.Member) bool { return m.InstanceID == i.ID && m.State == "InService" })
		})
		if len(all) == 0 {
			return errLeftOut
		}

		i := all[h.Pick%len(all)]
		h.note(i.ID)
		return die(ctx, s, h, i)
	}
}

// leftOutBy notes an error, and leaves the event out for it. Another event may have ended the instance meanwhile.
func (h *Happening) leftOutBy(err error) error {
	if err == nil {
		return nil
	}
	h.note(err.Error())
	return errLeftOut
}

// hang makes a machine hang for good. Its status check fails, so its group replaces it.
func hang(group string) action {
	return dying(group, func(_ context.Context, s *storm, h *Happening, i *cloud.Instance) error {
		return h.leftOutBy(s.Hang(i.ID, region.Hang{CheckFails: true}))
	})
}

// hangUntilReset makes a machine hang while its status checks pass. It is over when the watchdog has reset the machine.
func hangUntilReset(group string) action {
	return dying(group, func(ctx context.Context, s *storm, h *Happening, i *cloud.Instance) error {
		watchdog, err := s.Watchdog(ctx, i.ID)
		if err == nil && watchdog == 0 {
			err = errors.New("its agent has not armed the watchdog")
		}
		if err == nil {
			err = s.Hang(i.ID, region.Hang{ResetCures: true, Watchdog: watchdog})
		}
		if err != nil {
			return h.leftOutBy(err)
		}

		pass(ctx, watchdog)
		return nil
	})
}

// stopForGood stops an instance, and nobody starts it.
func stopForGood(group string) action {
	return dying(group, func(_ context.Context, s *storm, h *Happening, i *cloud.Instance) error {
		defer s.Cloud.Settle()
		return h.leftOutBy(s.Cloud.Stop(i.ID))
	})
}

// endSlowly terminates an instance whose system ignores that, so it stays shutting-down.
func endSlowly(group string) action {
	return dying(group, func(_ context.Context, s *storm, _ *Happening, i *cloud.Instance) error {
		s.Cloud.Impair(i.ID, cloud.Impairment{IgnoresShutdown: true})
		s.kill(i.ID)
		return nil
	})
}

// badHost terminates a master that EC2 cannot terminate, and types the command that the status prints. The host recovers only when etcd has
// gone on without the master.
var badHost = dying(masters, func(ctx context.Context, s *storm, h *Happening, i *cloud.Instance) error {
	s.Cloud.Impair(i.ID, cloud.Impairment{BadHost: true})
	defer s.Cloud.Impair(i.ID, cloud.Impairment{})
	s.kill(i.ID)

	typed := false
	return insist(ctx, "etcd to go on without "+i.ID, func(ctx context.Context) error {
		lineage, _, err := etcd.ReadLineage(ctx, s.records, "main")
		switch {
		case err != nil || !slices.Contains(lineage.Instances(), i.ID):
			return err
		case typed:
			return errors.New("it is still a member, after the command of the status")
		}

		said, _ := s.Command(ctx, "status", s.store()) // it fails, since the cluster is not healthy
		if !strings.Contains(said, "EC2 cannot terminate it, and may take hours") {
			return fmt.Errorf("the status does not say that EC2 cannot terminate it:\n%s", said)
		}
		command, err := s.typeRemedy(ctx)
		if err != nil { // other faults may be in its way
			return err
		}
		typed = strings.Contains(command, i.ID)
		h.note("the operator types " + command)
		return errors.New("the command has only just been typed")
	})
})

// checkDeaths returns an error while an instance hangs, or EC2 has yet to end it.
func (s *storm) checkDeaths() (err error) {
	for _, i := range s.Cloud.Instances() {
		if how := i.Impairment(); how != (cloud.Impairment{}) && i.State() != "terminated" {
			err = errors.Join(err, fmt.Errorf("%s is %s, with %+v", i.ID, i.State(), how))
		}
	}
	return err
}
