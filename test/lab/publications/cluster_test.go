package publications

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"rekindle/agent/assets"
	"rekindle/agent/kube/kubetest"
	"rekindle/agent/rollout/memory"
	"rekindle/agent/rollout/record"
	"rekindle/agent/status"
	"rekindle/agent/store"
	"rekindle/test/lab/binaries"
	"rekindle/test/lab/demo"
	"rekindle/test/lab/labtest"
	"rekindle/test/lab/node"
	"rekindle/test/lab/region"
	"rekindle/test/lab/sharedapi"
	"rekindle/test/storm/witness/wait"
)

const (
	place   = "s3://rekindle-publications/cluster"
	masters = 3
	minions = 2
	// patience bounds each wait. The longest is for a mistake that is tried twice.
	patience = 5 * time.Minute
)

// cluster is a region with a cluster of simulated nodes, whose masters share their objects.
type cluster struct {
	*labtest.Cluster
	api    *kubetest.Server
	store  *store.S3
	assets string // the directory that is published
	good   []byte // its cluster.yaml
}

// open publishes a good directory, and boots a cluster whose nodes run agent.
func open(t *testing.T, programs binaries.Set, agent string) *cluster {
	dir := t.TempDir()
	api := sharedapi.Start("cn-northwest-1a")
	t.Cleanup(api.Close)
	c := &cluster{api: api.Objects, assets: filepath.Join(dir, "assets")}
	options := region.Options{Dir: dir, Binary: agent, Bake: api.Bake}
	c.Cluster = labtest.Prepared{Programs: programs}.Open(t, place, options, "WARN", "ERROR", "publication")

	var err error
	c.store, err = c.Store(place)
	c.Must(err)
	c.Must(demo.Assets(t.Context(), c.assets, dir, programs, []string{"master", "minion"}, ""))
	c.good, err = os.ReadFile(filepath.Join(c.assets, "cluster.yaml"))
	c.Must(err)
	c.good = append(c.good, "timeouts: {unit: 30s}\n"...)
	c.write("cluster.yaml", c.good)
	c.write("addons/shop.yaml", []byte(shop))
	c.Must(c.Publish(t.Context(), c.assets, place, io.Discard))

	userData := c.UserData("")
	c.Must(errors.Join(c.Group("master", region.MasterProfile, masters, userData), c.Group("minion", region.NodeProfile, minions, userData)))
	c.await("all nodes are ready", c.ready)
	return c
}

func (c *cluster) await(what string, ask func() error) time.Duration {
	c.T.Helper()
	return wait.Within(c.T, patience, what, ask)
}

// write replaces a file of the directory. It may be a link to a shared program, so it is removed first.
func (c *cluster) write(name string, data []byte) {
	c.T.Helper()
	path := filepath.Join(c.assets, name)
	c.Must(errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.RemoveAll(path), os.WriteFile(path, data, 0o644)))
}

// publish publishes the directory, even if the command rejects it, and returns the short ID.
func (c *cluster) publish() string {
	c.T.Helper()
	_ = c.Publish(c.T.Context(), c.assets, place, io.Discard) // if it succeeds, the next call changes nothing
	result, err := assets.Publish(c.T.Context(), assets.PublishOptions{Dir: c.assets, Target: c.store})
	c.Must(err)
	return result.Publication.Short()
}

// spoil makes a mistake in the directory, and returns the function that corrects it.
func (c *cluster) spoil(m mistake) (correct func()) {
	c.T.Helper()
	if m.file == "" {
		m.file, m.text = "cluster.yaml", c.merged(m.config)
	}
	replaced := m.file
	if strings.HasPrefix(m.file, "addons/") {
		replaced = "addons/shop.yaml"
	}

	was, aside := filepath.Join(c.assets, replaced), c.assets+".aside"
	moved := os.Rename(was, aside) == nil
	c.write(m.file, []byte(m.text))
	return func() {
		c.Must(os.Remove(filepath.Join(c.assets, m.file)))
		if moved {
			c.Must(os.Rename(aside, was))
		}
	}
}

// merged returns the good cluster.yaml with more settings.
func (c *cluster) merged(more string) string {
	c.T.Helper()
	var all, added map[string]any
	c.Must(errors.Join(yaml.Unmarshal(c.good, &all), yaml.Unmarshal([]byte(more), &added)))
	for section, value := range added {
		have, isMap := all[section].(map[string]any)
		if settings, ok := value.(map[string]any); ok && isMap {
			maps.Copy(have, settings)
		} else {
			all[section] = value
		}
	}
	data, err := yaml.Marshal(all)
	c.Must(err)
	return string(data)
}

// ready returns an error unless all nodes are ready, and each group has at least its usual size.
func (c *cluster) ready() error {
	if len(c.Members("master")) < masters || len(c.Members("minion")) < minions {
		return errors.New("a node is missing")
	}
	return labtest.AreReady(c.Nodes())
}

// all returns an error unless every node is ready, runs the publication, and has no turn.
func (c *cluster) all(publication string) error {
	errs := []error{c.ready()}
	for _, n := range c.Nodes() {
		if own := partOf(n); own.Publication != publication || inTurn(own) {
			errs = append(errs, fmt.Errorf("%s has %+v, want %s", n.ID, own, publication))
		}
	}
	return errors.Join(errs...)
}

// partOf returns a node's part in the roll-out, or the zero value while it has none.
func partOf(n *node.Node) status.Rollout {
	if s, err := n.Status(); err == nil && s.Rollout != nil {
		return *s.Rollout
	}
	return status.Rollout{}
}

func inTurn(r status.Rollout) bool {
	return r.Phase == string(memory.PhaseTrying) || r.Phase == string(memory.PhaseReturning)
}

// reaches returns a role once it is in a state with the publication.
func (c *cluster) reaches(role, publication string, state record.State) (found record.Role) {
	c.T.Helper()
	role = cmp.Or(role, "master")
	c.await(fmt.Sprintf("%s is %s", role, state), func() error {
		rollouts, err := record.Read(c.T.Context(), c.store)
		if found = rollouts.Roles[role]; err == nil && (rollouts.Candidate().Short() != publication || found.State != state) {
			err = fmt.Errorf("the candidate is %s, and the role has %+v", rollouts.Candidate(), found)
		}
		return err
	})
	return found
}

// stable waits until the publication is stable for both roles.
func (c *cluster) stable(publication string) {
	c.T.Helper()
	c.reaches("master", publication, record.Stable)
	c.reaches("minion", publication, record.Stable)
	c.await("all nodes run it", func() error { return c.all(publication) })
}
