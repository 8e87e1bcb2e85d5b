// Package versions records what a cluster runs, and decides which changes of its configuration it can take.
//
// Kubernetes and etcd upgrade one minor version at a time, masters first. Some settings can never change in a running cluster. A record
// in the store tracks what the cluster runs, and each master writes its own entry. A second record, [Held], has what running pods
// hold. It is compared with the plan, so no flag, patch or overlay evades it.
package versions

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/version"
)

// Software is a component with upgrade rules.
type Software struct {
	Name, Setting string
	// First maps a minor version to the patch release that all servers must run before any upgrades to it.
	First map[uint]string
}

// The rules come from https://kubernetes.io/releases/version-skew-policy/ and https://etcd.io/docs/latest/upgrades/. etcd 3.5.26 fixes
// state left by promoted learners that keeps 3.6 from starting.
var (
	Kubernetes = Software{Name: "Kubernetes", Setting: "kubernetes.version"}
	Etcd       = Software{Name: "etcd", Setting: "etcd.version", First: map[uint]string{6: "3.5.26", 7: "3.6.11"}}
)

// ErrDowngrade means that all servers have left the wanted minor version, and cannot go back to it.
var ErrDowngrade = errors.New("cannot be downgraded")

// CheckServer returns an error if a server may not change to a version, given the versions that all servers run. A new cluster accepts
// any version. A rollout that has not reached every server can be reverted.
func (s Software) CheckServer(wanted string, running []string) error {
	want, oldest, err := s.compare(wanted, running)
	if err != nil || oldest == nil || want.Major() != oldest.Major() {
		return err
	}
	first := s.First[want.Minor()]
	switch {
	case want.Minor() < oldest.Minor():
		return fmt.Errorf("%s %s: the cluster runs %s, and %s %w to an earlier minor version: set %d.%d again",
			s.Setting, wanted, oldest, s.Name, ErrDowngrade, oldest.Major(), oldest.Minor())
	case want.Minor() > oldest.Minor()+1:
		return fmt.Errorf("%s %s: the cluster runs %s, and %s must be upgraded one minor version at a time: set %s",
			s.Setting, wanted, oldest, s.Name, steps(oldest, want))
	case want.Minor() == oldest.Minor()+1 && first != "" && oldest.LessThan(version.MustParseSemantic(first)):
		return fmt.Errorf("%s %s: the cluster runs %s, and all members must run %s or later first: set %[4]s, then %[2]s",
			s.Setting, wanted, oldest, first)
	}
	return nil
}

// CheckKubelet returns an error if a node without an API server must wait for a version: a kubelet must not be newer than any of them.
func (s Software) CheckKubelet(wanted string, servers []string) error {
	want, oldest, err := s.compare(wanted, servers)
	if err != nil || oldest == nil || want.Major() != oldest.Major() || want.Minor() <= oldest.Minor() {
		return err
	}
	return fmt.Errorf("%s %s: a master still runs %s, and masters go first", s.Setting, wanted, oldest)
}

// compare parses the versions. oldest is nil if nothing is running.
func (s Software) compare(wanted string, running []string) (want, oldest *version.Version, err error) {
	if want, err = version.ParseSemantic(wanted); err != nil {
		return nil, nil, fmt.Errorf("%s: %w", s.Setting, err)
	}
	for _, text := range running {
		if v := version.MustParseSemantic(text); oldest == nil || v.LessThan(oldest) {
			oldest = v
		}
	}
	return want, oldest, nil
}

// steps formats the upgrade path, for example "1.35, then 1.36, then 1.37.2".
func steps(from, to *version.Version) string {
	var all []string
	for minor := from.Minor() + 1; minor < to.Minor(); minor++ {
		all = append(all, fmt.Sprintf("%d.%d", to.Major(), minor))
	}
	return strings.Join(append(all, to.String()), ", then ")
}

// fallback returns the version to run instead of a refused one: the node's last version if allowed, otherwise the oldest server's.
func (s Software) fallback(own string, servers []string, check func(string, []string) error) (string, error) {
	if own != "" && check(own, servers) == nil {
		return own, nil
	}
	if len(servers) == 0 {
		return "", errors.New("no server is running")
	}
	return slices.MinFunc(servers, func(a, b string) int {
		c, _ := version.MustParseSemantic(a).Compare(b)
		return c
	}), nil
}

// EtcdUpgraded reports whether a member that serves with the version now is the last to leave its recorded minor version. The cluster's
// data then has the new format.
func (r Record) EtcdUpgraded(instance, now string) bool {
	was := minor(r.Servers[instance].Etcd)
	if was == "" || now == "" || was == minor(now) {
		return false
	}
	for id, s := range r.Servers {
		if id != instance && minor(s.Etcd) == was {
			return false
		}
	}
	return true
}

// unreadableEtcd returns an error for each member whose agent would start a version of etcd, and could not read its data at the next boot.
func (r Record) unreadableEtcd(wanted string) (refused []error) {
	want, err := version.ParseSemantic(wanted)
	if err != nil {
		return nil // another layer sets it
	}

	for _, instance := range slices.Sorted(maps.Keys(r.Servers)) {
		s := r.Servers[instance]
		upgrades := s.Etcd != "" && minor(s.Etcd) != minor(wanted) && time.Since(s.Seen) < maxAge
		if upgrades && want.Minor() > s.RestoresEtcd {
			refused = append(refused, fmt.Errorf("etcd.version %s: the agent of %s has not reported that it can restore such data: "+
				"give all masters an image with this release first", wanted, instance))
		}
	}
	return refused
}

// LaterMinors returns the others' versions of Kubernetes and etcd that have a later minor version than s, sorted.
func (s Server) LaterMinors(others []Server) (later []string) {
	for _, of := range []func(Server) string{ofKubernetes, ofEtcd} {
		own, errOwn := version.ParseGeneric(of(s))
		for _, other := range others {
			v, err := version.ParseGeneric(of(other))
			if err == nil && errOwn == nil && v.Minor() > own.Minor() {
				later = append(later, of(other))
			}
		}
	}

	slices.Sort(later)
	return slices.Compact(later)
}

// minor returns "3.6" for "3.6.16".
func minor(text string) string {
	v, err := version.ParseGeneric(text)
	if err != nil {
		return text
	}
	return fmt.Sprintf("%d.%d", v.Major(), v.Minor())
}
