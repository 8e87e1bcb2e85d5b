package clusters

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"rekindle/agent/pki"
	"rekindle/agent/status"
	"rekindle/agent/store/storekey"
	"rekindle/test/fake/cloud"
	"rekindle/test/lab/labtest"
	"rekindle/test/lab/node"
	"rekindle/test/lab/region"
)

// prefix is the store's key prefix in a cluster's bucket.
const prefix = "cluster"

// Cluster is a store, a name, and the instances that are tagged with it.
type Cluster struct {
	*labtest.Cluster
	Name   string
	Bucket string
	launch *sync.Mutex // the region's
}

// Spec returns an instance spec with the user-data, tags and instance profile for a role.
func (c *Cluster) Spec(role string) cloud.InstanceSpec {
	profile := region.NodeProfile
	if role == "master" {
		profile = region.MasterProfile
	}
	return cloud.InstanceSpec{
		Role:     profile,
		UserData: c.UserData("cluster: " + c.Name + "\n"),
		Tags:     map[string]string{"rekindle:role": role, "rekindle:cluster": c.Name},
		Metadata: cloud.MetadataOptions{Tags: true},
	}
}

// Launch launches an instance. Its agent runs when this returns.
func (c *Cluster) Launch(t testing.TB, spec cloud.InstanceSpec) *node.Node {
	t.Helper()
	c.launch.Lock()
	defer c.launch.Unlock()
	i, err := c.Cloud.Launch(spec)
	if err != nil {
		t.Fatal(err)
	}
	c.Cloud.Settle()
	n := c.Node(i.ID)
	if n == nil {
		t.Fatalf("instance %s is no node: %v", i.ID, c.Err())
	}
	t.Cleanup(func() {
		if t.Failed() {
			tell(t, n)
		}
	})
	return n
}

// tell logs the tail of an agent's log.
func tell(t testing.TB, n *node.Node) {
	log, err := os.ReadFile(n.Log)
	if err != nil {
		t.Log(err)
		return
	}
	if most := 6 << 10; len(log) > most {
		log = log[len(log)-most:]
	}
	t.Logf("the agent on %s at the end:\n%s", n.ID, log)
}

// Boot launches an instance of a role and waits until it is ready.
func (c *Cluster) Boot(ctx context.Context, t testing.TB, role string) *node.Node {
	t.Helper()
	n := c.Launch(t, c.Spec(role))
	Ready(ctx, t, n)
	return n
}

// Terminate terminates an instance.
func (c *Cluster) Terminate(n *node.Node) {
	c.launch.Lock()
	defer c.launch.Unlock()
	c.Cloud.Terminate(n.ID)
	c.Cloud.Settle()
}

// Ready waits until the node's current agent process is ready.
func Ready(ctx context.Context, t testing.TB, n *node.Node) *status.Status {
	t.Helper()
	ctx, cancel := context.WithTimeout(ctx, Limit)
	defer cancel()
	s, err := n.Ready(ctx)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// Resync asks agents to apply their plans again, and waits until they have.
func Resync(ctx context.Context, t testing.TB, nodes ...*node.Node) {
	t.Helper()
	Ask(ctx, t, nodes...)()
}

// Ask signals ready agents to reapply their plans. The returned function waits until they have.
func Ask(ctx context.Context, t testing.TB, nodes ...*node.Node) (await func()) {
	t.Helper()
	before := map[*node.Node]time.Time{}
	for _, n := range nodes {
		before[n] = Ready(ctx, t, n).Apply.At
		if err := syscall.Kill(n.PID(), syscall.SIGHUP); err != nil {
			t.Fatal(err)
		}
	}
	return func() {
		t.Helper()
		for _, n := range nodes {
			Await(ctx, t, n.ID+" resyncs", func() error {
				s, err := n.Status()
				if err == nil && !s.Apply.At.After(before[n]) {
					err = fmt.Errorf("the last apply was at %s: waits for %v", s.Apply.At, s.Waits)
				}
				return err
			})
		}
	}
}

// PKI runs `rekindle pki VERB` with admin credentials and returns its output.
func (c *Cluster) PKI(ctx context.Context, t testing.TB, args ...string) string {
	t.Helper()
	admin := c.Cloud.AdminCredentials()
	args = append(append([]string{"pki"}, args...), "--cluster", c.Name, "--region", regionName, "--endpoint", c.S3.URL(), "--path-style")
	cmd := exec.CommandContext(ctx, c.Programs.Rekindle, args...)
	cmd.Env = []string{
		"AWS_ACCESS_KEY_ID=" + admin.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + admin.SecretAccessKey,
		"AWS_EC2_METADATA_DISABLED=true",
	}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("rekindle %s: %v\n%s", strings.Join(args, " "), err, &stderr)
	}
	return string(out)
}

// Path returns a record's request path, for use in S3 server faults.
func (c *Cluster) Path(key string) string { return "/" + c.Bucket + "/" + prefix + "/" + key }

// Object reads a record from the cluster's store.
func (c *Cluster) Object(ctx context.Context, t testing.TB, key string) []byte {
	t.Helper()
	data, err := c.ReadStore(ctx, c.Place, key)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// Authority reads a CA, including its key, from the store.
func (c *Cluster) Authority(ctx context.Context, t testing.TB, name string) *pki.Authority {
	t.Helper()
	var record pki.Record
	if err := json.Unmarshal(c.Object(ctx, t, storekey.Authority(name)), &record); err != nil {
		t.Fatal(err)
	}
	a, err := record.Authority()
	if err != nil {
		t.Fatal(err)
	}
	return a
}
