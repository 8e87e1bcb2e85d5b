package storm

import (
	"context"
	"errors"
	"slices"
	"time"

	"rekindle/test/fake/cloud"
)

// victim returns the running instance of a group that an event picks, and notes it.
func (s *storm) victim(h *Happening, group string) (*cloud.Instance, error) {
	all := s.running(group)
	if len(all) == 0 {
		return nil, errLeftOut
	}
	i := all[h.Pick%len(all)]
	h.note(i.ID)
	return i, nil
}

// hitting returns an action that happens to one instance of a group. An instance that another event ends meanwhile is no error.
func hitting(group string, hit func(ctx context.Context, s *storm, h *Happening, id string) error) action {
	return func(ctx context.Context, s *storm, h *Happening) error {
		i, err := s.victim(h, group)
		if err != nil {
			return err
		}
		if err := hit(ctx, s, h, i.ID); err != nil {
			h.note(err.Error())
			return errLeftOut
		}
		return nil
	}
}

// terminate cuts the power of up to count instances, and destroys their disks.
func terminate(group string, count int) action {
	return func(_ context.Context, s *storm, h *Happening) error {
		all := s.running(group)
		var ids []string
		for n := range min(count, len(all)) {
			id := all[(h.Pick+n)%len(all)].ID
			h.note(id)
			ids = append(ids, id)
		}
		s.kill(ids...)
		return nil
	}
}

// kill terminates instances, and waits for their machines to end. The host ends them one by one, and the later ones serve meanwhile.
func (w *World) kill(ids ...string) {
	for _, id := range ids {
		w.Cloud.Terminate(id)
	}
	w.Cloud.Settle()
}

// stop stops an instance, which its group does not replace meanwhile.
func stop(group string) action {
	return hitting(group, func(ctx context.Context, s *storm, h *Happening, id string) error {
		s.Cloud.Suspend(group, "HealthCheck")
		defer s.Cloud.Resume(group, "HealthCheck")
		if err := s.Cloud.Stop(id); err != nil {
			return err
		}
		pass(ctx, h.Length)
		_ = s.Cloud.Start(id) // it may be terminated
		return nil
	})
}

func freeze(group string) action {
	return hitting(group, func(ctx context.Context, s *storm, h *Happening, id string) error {
		defer s.setFrozen(id, false) //nolint:errcheck // it may be terminated
		err := s.setFrozen(id, true)
		pass(ctx, h.Length)
		return err
	})
}

func reboot(group string) action {
	return hitting(group, func(_ context.Context, s *storm, _ *Happening, id string) error { return s.Reboot(id) })
}

// spotNotice is how much warning EC2 gives.
const spotNotice = 2 * time.Minute

func interrupt(group string) action {
	return hitting(group, func(ctx context.Context, s *storm, _ *Happening, id string) error {
		s.Cloud.InterruptSpot(id, time.Now().Add(spotNotice))
		pass(ctx, spotNotice)
		s.kill(id)
		return nil
	})
}

// killAgent kills a master's agent. With an odd pick, a wrong tag keeps the next agent from booting, while etcd goes on taking writes.
var killAgent = hitting(masters, func(ctx context.Context, s *storm, h *Happening, id string) error {
	if h.Pick%2 == 0 {
		return s.KillAgent(ctx, id)
	}
	h.note("its next boot is stuck")
	tag := func(name string) error { return s.Cloud.SetTags(id, map[string]string{"KubernetesCluster": name}) }
	err := errors.Join(tag("another"), s.KillAgent(ctx, id))
	pass(ctx, h.Length)
	return errors.Join(err, tag(cluster))
})

var fillDisk = hitting(masters, func(ctx context.Context, s *storm, h *Happening, id string) error {
	free, err := s.Disks.fill(id)
	if err == nil {
		pass(ctx, h.Length)
		free()
	}
	return err
})

var jumpClock = hitting(masters, func(ctx context.Context, s *storm, h *Happening, id string) error {
	if s.ShiftClock == nil {
		return errLeftOut
	}
	by := []time.Duration{3 * time.Minute, -3 * time.Minute, 26 * time.Hour, -26 * time.Hour}[h.Pick%4]
	h.note(by.String())

	defer s.ShiftClock(id, 0) //nolint:errcheck // it may be terminated
	err := s.ShiftClock(id, by)
	pass(ctx, h.Length)
	return err
})

// releasedAMI replaces a master and a minion from an image with the last release's agent. That keeps fewer promises, so they go again.
func releasedAMI(ctx context.Context, s *storm, h *Happening) error {
	if !s.commitTo(releasedAgents) {
		return errLeftOut
	}
	before := s.Cloud.Instances()
	s.UseReleased(true)
	for _, group := range []string{masters, minions} {
		_ = terminate(group, 1)(ctx, s, h) // it never fails
	}
	pass(ctx, h.Length+time.Minute/2)
	s.UseReleased(false)

	for _, i := range s.Cloud.Instances() {
		if !slices.Contains(before, i) {
			s.kill(i.ID)
		}
	}
	return nil
}
