package storm

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"rekindle/agent/pki"
	"rekindle/test/storm/witness/wait"
)

// insist repeats what faults may keep from succeeding, for as long as the cluster has to become whole.
func insist(ctx context.Context, what string, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, wholeWithin)
	defer cancel()
	return wait.For(ctx, what, func() error {
		err := try(ctx)
		if err != nil {
			pass(ctx, 2*time.Second)
		}
		return err
	})
}

// run insists on a command.
func (s *storm) run(ctx context.Context, args ...string) error {
	return insist(ctx, strings.Join(args, " "), func(ctx context.Context) error {
		_, err := s.Command(ctx, args...)
		return err
	})
}

// refresh replaces a group's instances as the Terraform module does: each successor is launched first.
func refresh(group string) action {
	return func(_ context.Context, s *storm, h *Happening) error {
		how, err := s.module().Refresh(group, s.hasVolume(group))
		if err != nil {
			return err
		}
		if s.grow(h, 1, func() error { return s.Cloud.Refresh(group, how) }) != nil { // one may be under way
			return errLeftOut
		}
		return nil
	}
}

// resize gives a group another size, and then its usual one.
func resize(group string, size int) action {
	return func(ctx context.Context, s *storm, h *Happening) error {
		if s.hasVolume(group) && size > 1 {
			h.note("etcd's volume is for one master")
			return errLeftOut
		}
		if err := s.grow(h, size-s.traits.size(group), func() error { return s.Cloud.SetDesired(group, size) }); err != nil {
			return err
		}
		err := insist(ctx, "the group's new size", func(context.Context) error { return s.inService(group) })
		return errors.Join(err, s.Cloud.SetDesired(group, s.traits.size(group)))
	}
}

// rotateAuthority takes the next step of a rotation. The cluster is whole between fronts, which stands for the hours between steps.
func rotateAuthority(ctx context.Context, s *storm, h *Happening) error {
	if s.traits.Has("resync", "default") || !s.rotating.TryLock() { // each step has to reach all nodes
		return errLeftOut
	}
	defer s.rotating.Unlock()

	// The last step for service accounts would have to wait until the kubelets have renewed the pods' tokens.
	if len(s.rotation) == 0 {
		name := []string{pki.Kubernetes, pki.Etcd, pki.FrontProxy, pki.ServiceAccount}[h.Pick%4]
		s.rotation = [][2]string{{"begin", name}, {"promote", name}, {"finish", name}}
		if name == pki.ServiceAccount {
			s.rotation = s.rotation[:2]
		}
	}
	step, name := s.rotation[0][0], s.rotation[0][1]
	h.note(step + " " + name)

	s.rotation = s.rotation[1:]
	if said, err := s.Command(ctx, "pki", "rotate", s.store(), step, name, "--force"); err != nil {
		h.note(said)
		s.rotation = nil
		return errLeftOut
	}
	pass(ctx, 2*resync)
	return nil
}

func rotateGossipKey(ctx context.Context, s *storm, h *Happening) error {
	if said, err := s.Command(ctx, "gossip", "rotate", "--store", s.store(), "--yes"); err != nil { // the last one may be under way
		h.note(said)
		return errLeftOut
	}
	return nil
}

var backupID = regexp.MustCompile(`backup (\S+): revision`)

// rollBack takes a backup, and returns to it a while later. The command may refuse that while members are away.
var rollBack = hitting(masters, func(ctx context.Context, s *storm, h *Happening, id string) error {
	ctx, cancel := context.WithTimeout(ctx, h.Length+2*time.Minute)
	defer cancel()
	h.ReturnsTo = time.Now()
	said, err := s.CommandOn(ctx, id, "etcd", "snapshot")
	found := backupID.FindStringSubmatch(said)
	if found == nil {
		return fmt.Errorf("no backup: %w", err)
	}

	pass(ctx, h.Length)
	_, err = s.CommandOn(ctx, id, "etcd", "rollback", found[1], "--yes")
	return err
})
