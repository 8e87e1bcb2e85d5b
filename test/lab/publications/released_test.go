package publications

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"rekindle/agent/rollout/record"
	"rekindle/internal/released"
	"rekindle/test/lab/binaries"
	"rekindle/test/lab/node"
	"rekindle/test/tools/apart"
)

// A cluster of the last release is in the middle of a roll-out, and its nodes are replaced one by one. The change reaches all nodes, and a
// bad publication stops at the first node while both releases run.
func TestReleasedClusterIsReplaced(t *testing.T) {
	if *only != "" {
		t.Skip("only some mistakes are asked for")
	}
	t.Parallel()
	if !apart.Here() {
		apart.Run(t, "", 20*time.Minute, nil)
		return
	}
	set := programs(t)
	agent, err := binaries.Released(t.Context(), released.Last)
	if err != nil {
		t.Fatal(err)
	}
	c := open(t, set, agent)
	old := append(c.Members("master"), c.Members("minion")...)

	c.good = []byte(c.merged("{kubelet: {config: {maxPods: 57}}}"))
	c.write("cluster.yaml", c.good)
	c.publish()
	c.await("one node has the change", func() error {
		if has, _ := c.having("57"); has == 0 {
			return errors.New("none has")
		}
		return nil
	})

	c.UseAgent(set.Rekindle)
	for _, n := range []*node.Node{old[0], old[3], old[1]} {
		c.End(n)
		c.await("its successor is ready", c.ready)
	}
	c.await("all nodes have the change", func() error { _, err := c.having("57"); return errors.Join(err, c.ready()) })

	correct := c.spoil(mistake{file: "roles/minion/rootfs/var/lib/kubelet/rekindle-flags.env", text: "KUBELET_ARGS=--no-such-flag=x\n"})
	bad := c.publish()
	c.await("the publication is refused", func() error { // a master of either release may lead
		rollouts, err := record.Read(t.Context(), c.store)
		if err == nil && len(rollouts.Refusals(bad)) == 0 {
			err = fmt.Errorf("the record has %+v", rollouts.Roles)
		}
		return err
	})
	c.await("all nodes have recovered", c.ready)
	for _, n := range []*node.Node{old[4], old[2]} {
		c.End(n)
		c.await("its successor is ready", c.ready)
	}

	correct()
	c.write("cluster.yaml", []byte(strings.Replace(string(c.good), "57", "58", 1)))
	c.stable(c.publish())
	_, err = c.having("58")
	c.Must(err)
}

// having counts the nodes whose kubelet's settings contain text, and returns an error for the others.
func (c *cluster) having(text string) (count int, err error) {
	for _, n := range c.Nodes() {
		if data, _ := os.ReadFile(n.Path("/etc/kubernetes/kubelet.conf.d/50-operator.conf")); strings.Contains(string(data), text) {
			count++
		} else {
			err = errors.Join(err, fmt.Errorf("%s lacks %s: %+v", n.ID, text, partOf(n)))
		}
	}
	return count, err
}
