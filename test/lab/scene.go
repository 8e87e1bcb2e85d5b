package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"rekindle/test/lab/keyspace"
	"rekindle/test/lab/node"
	"rekindle/test/lab/region"
	"rekindle/test/lab/verify"
)

// scene is a failure scenario for a running cluster.
//
// To add one, write a method of stage and list it in scenes.
type scene struct {
	name, title string
	masters     int // maximum number of masters at the start
	play        func(*stage, context.Context) error
	checks      string // title of the full check run afterwards; empty if the scene runs its own checks
}

var scenes = []scene{
	{"deleted", "somebody deletes a ConfigMap", 3, (*stage).deleted, ""},
	{"one", "the only master dies and loses its disk", 1, (*stage).one, ""},
	{"three", "two more masters join; the leader dies; then all three die at once", 3, (*stage).three, "checks with three masters"},
}

func sceneNames() string {
	var names []string
	for _, s := range scenes {
		names = append(names, s.name)
	}
	return strings.Join(names, ", ")
}

// choose returns the requested scenes. "all" selects every scene that is possible with this number of masters.
func choose(names []string, masters int) ([]scene, error) {
	var chosen []scene
	for _, name := range names {
		if name == "none" && len(names) == 1 {
			return nil, nil
		}
		i := slices.IndexFunc(scenes, func(s scene) bool { return s.name == name })
		switch {
		case name == "all":
			for _, s := range scenes {
				if masters >= 1 && masters <= s.masters {
					chosen = append(chosen, s)
				}
			}
		case i < 0:
			return nil, fmt.Errorf("--scenes %s: there are %s, all and none", name, sceneNames())
		case masters < 1 || masters > scenes[i].masters:
			return nil, fmt.Errorf("--scenes %s begins with 1 to %d masters: give --masters", name, scenes[i].masters)
		case len(chosen) > 0 && !slices.ContainsFunc(scenes[:i], func(s scene) bool { return s.name == chosen[len(chosen)-1].name }):
			return nil, fmt.Errorf("--scenes: name each scene once, in this order: %s", sceneNames())
		default:
			chosen = append(chosen, scenes[i])
		}
	}
	return chosen, nil
}

// stage holds the state that scenes share.
type stage struct {
	*screen
	region    *region.Region
	suite     *verify.Suite
	etcd      *keyspace.Cluster
	dir       string
	timelines []string
	losses    []loss
}

// loss records the outcome of losing one or more masters.
type loss struct {
	what          string
	served        time.Duration // until etcd served again
	before, after keyspace.State
	from, to      int // generations
}

// play runs the scenes and prints a summary.
func play(ctx context.Context, s *stage, chosen []scene) error {
	for _, scene := range chosen {
		s.section(scene.title)
		if err := scene.play(s, ctx); err != nil {
			return fmt.Errorf("scene %s: %w", scene.name, err)
		}
	}
	if len(s.losses) == 0 {
		return nil
	}
	if err := s.peers(ctx); err != nil {
		return err
	}
	if last := chosen[len(chosen)-1]; last.checks != "" {
		s.suite.Requests = counts(s.region)
		s.section(last.checks)
		if err := s.checks(func(tell verify.Tell) error { return s.suite.Run(ctx, tell) }); err != nil {
			return err
		}
	}
	const row = "  %-22s %14s   %-31s %-17s %s"
	s.line("")
	s.line("%s", s.paint(bold, fmt.Sprintf(row, "WHAT DIED", "ETCD DOWN FOR", "REVISION", "KEYS", "GENERATION")))
	for _, l := range s.losses {
		s.line(row, l.what, duration(l.served), count(l.before.Revision)+" → "+count(l.after.Revision),
			count(l.before.Keys)+" → "+count(l.after.Keys), fmt.Sprintf("%d → %d", l.from, l.to))
	}
	return nil
}

func (s *stage) masters() []*node.Node { return s.region.Members("master") }

// others returns all nodes that are not masters.
func (s *stage) others() []*node.Node {
	return slices.DeleteFunc(s.region.Nodes(), func(n *node.Node) bool { return roleOf(s.region, n) == "master" })
}

// but returns all masters except the given ones.
func (s *stage) but(without []*node.Node) []*node.Node {
	return slices.DeleteFunc(s.masters(), func(n *node.Node) bool {
		return slices.ContainsFunc(without, func(w *node.Node) bool { return w.ID == n.ID })
	})
}

// count formats a number with thousands separators.
func count[N int | int64](n N) string {
	digits := fmt.Sprint(n)
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}
