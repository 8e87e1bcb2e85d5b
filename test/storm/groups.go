package storm

import (
	"errors"
	"fmt"

	"rekindle/test/fake/cloud"
	"rekindle/test/lab/groups"
	"rekindle/test/lab/region"
)

// cluster is the cluster's name in both worlds.
const cluster = "demo"

// The Auto Scaling groups.
const (
	masters = "master"
	minions = "minion"
	pool    = "pool" // minions of another kind
)

var allGroups = []string{masters, minions, pool}

// launchSettings are what events change in all launch templates.
type launchSettings struct {
	key signingKey
}

// module returns the groups' hooks and health checks.
func (s *storm) module() groups.Settings {
	return groups.Settings{WithoutModule: s.traits.Has("hooks", "none"), Replace: s.traits.Has("health", "replace")}
}

func (s *storm) createGroups() (err error) {
	for _, group := range allGroups {
		role := "minion"
		if group == masters {
			role = "master"
		}

		err = errors.Join(err, s.module().Create(s.Cloud, cloud.GroupSpec{
			Name:     group,
			Desired:  s.traits.size(group),
			Tags:     map[string]string{"rekindle:role": role, "rekindle:cluster": cluster},
			Template: s.template(group),
			Subnets:  s.subnets(group),
		}))
	}
	return err
}

// hasVolume reports whether a group's only instance keeps etcd's data on a volume of its own.
func (s *storm) hasVolume(group string) bool { return group == masters && s.traits.Has("volume", "on") }

// subnets returns where a group launches, or nil for everywhere. The module keeps a master in the zone of its volume.
func (s *storm) subnets(group string) []string {
	if !s.hasVolume(group) {
		return nil
	}
	return []string{s.Cloud.Subnets()[0].ID}
}

// grow makes a change that adds so many machines, if the host can carry them.
func (s *storm) grow(h *Happening, more int, change func() error) error {
	s.launching.Lock()
	defer s.launching.Unlock()

	count := more
	for _, name := range allGroups {
		group := s.Cloud.Group(name)
		count += group.Desired
		if group.Refreshing {
			count++
		}
	}

	if s.Room > 0 && more > 0 && count > s.Room {
		h.note(fmt.Sprintf("this host has room for %d machines, not %d", s.Room, count))
		return errLeftOut
	}
	return change()
}

// changeLaunch changes how instances launch from now on.
func (s *storm) changeLaunch(change func(*launchSettings)) {
	s.launching.Lock()
	defer s.launching.Unlock()
	change(&s.launch)
	for _, group := range allGroups {
		template, err := s.module().Template(s.template(group))
		s.find(err)
		s.Cloud.SetTemplate(group, template)
	}
}

func (s *storm) template(group string) cloud.InstanceSpec {
	userData := fmt.Sprintf("store: %s\nassets: {publicKey: %s}\n", s.store(), s.launch.key.public) + s.UserData
	userData += s.traits.hurriedFurther(group)
	if s.Real {
		userData += "audit: {upload: true}\nimages: {onDemand: true}\n"
	}
	if group == pool {
		userData += "pool: spare\n"
	}

	profile := region.NodeProfile
	if group == masters {
		profile = region.MasterProfile
	}
	return cloud.InstanceSpec{Type: "m5.large", Role: profile, Spot: true, Metadata: cloud.MetadataOptions{Tags: true}, UserData: []byte(userData)}
}

// running returns a group's running instances, oldest first.
func (w *World) running(group string) (all []*cloud.Instance) {
	for _, n := range w.Nodes() {
		if n.Group == group {
			all = append(all, w.Cloud.Instance(n.ID))
		}
	}
	return all
}
