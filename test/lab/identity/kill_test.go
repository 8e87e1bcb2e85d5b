package identity

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"rekindle/agent/pki"
	"rekindle/agent/store/storekey"
	"rekindle/test/fake/s3"
	"rekindle/test/lab/identity/clusters"
	"rekindle/test/lab/node"
)

// point is a moment of a master's first boot at which its agent is killed.
type point struct {
	name string
	// fault is injected into the store before the boot. Its first hit triggers the kill.
	fault s3.Fault
	// path triggers the kill when the file or its temporary file appears.
	path string
	// share triggers the kill after this fraction of an undisturbed boot's duration.
	share float64
}

// slow is the latency of a write that the store completes after the client has died.
const slow = 300 * time.Millisecond

var points = []point{
	{name: "10 percent", share: .1},
	{name: "30 percent", share: .3},
	{name: "50 percent", share: .5},
	{name: "70 percent", share: .7},
	{name: "90 percent", share: .9},
	{name: "the first record under way", fault: s3.Fault{Path: storekey.Authority(pki.Kubernetes), Do: s3.Latency(slow)}},
	{name: "a record written, unheard", fault: s3.Fault{Path: storekey.Authority(pki.Etcd), Do: s3.Lost}},
	{name: "a record not written", fault: s3.Fault{Path: storekey.Authority(pki.ServiceAccount), Do: s3.Reset}},
	{name: "a public part under way", fault: s3.Fault{Path: pki.BundleKey(pki.FrontProxy), Do: s3.Latency(slow)}},
	{name: "the first key staged", path: "/etc/kubernetes/pki/ca.key"},
	{name: "the last key staged", path: "/etc/kubernetes/scheduler.conf"},
	{name: "the kubelet's configuration in place", path: "/var/lib/kubelet/config.yaml"},
}

// TestKilledMasterKeepsOneAuthority kills a cluster's first master at various points of its first boot. A CA never changes once it is
// written, and no partial files remain on disk.
func TestKilledMasterKeepsOneAuthority(t *testing.T) {
	t.Parallel()
	undisturbed := cluster(t, "undisturbed").Boot(t.Context(), t, "master")
	s, err := undisturbed.Status()
	if err != nil {
		t.Fatal(err)
	}
	length := s.Boot.Ready.Sub(undisturbed.Started())
	if err := undisturbed.Destroy(); err != nil {
		t.Fatal(err)
	}
	for i, p := range points {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			c := cluster(t, fmt.Sprintf("killed-%d", i))
			reached := p.arm(c)
			n := c.Launch(t, c.Spec("master"))
			p.await(t, n, length, reached)
			if err := n.Kill(); err != nil {
				t.Fatal(err)
			}
			if err := clusters.Sound(n, false); err != nil {
				t.Errorf("killed: %v", err)
			}
			seen := records(t, c)
			t.Logf("killed %s after its start, with %d of %d records written", time.Since(n.Started()).Round(time.Millisecond), len(seen), len(pki.Names))
			if err := n.Start(); err != nil {
				t.Fatal(err)
			}
			clusters.Ready(t.Context(), t, n)
			p.settled(t, c, n, seen)
			if err := n.Destroy(); err != nil { // free the machine for other tests
				t.Fatal(err)
			}
		})
	}
}

// arm injects the point's fault, which fires once. The returned function reports whether it has fired.
func (p point) arm(c *clusters.Cluster) (reached func() bool) {
	if p.fault.Path == "" {
		return func() bool { return false }
	}
	p.fault.Method, p.fault.Path, p.fault.Count = http.MethodPut, c.Path(p.fault.Path), 1
	active := c.S3.Faults().Add(p.fault)
	return func() bool { return active.Hits() > 0 }
}

// await blocks until the boot reaches the point.
func (p point) await(t *testing.T, n *node.Node, length time.Duration, reached func() bool) {
	t.Helper()
	deadline := time.NewTimer(clusters.Limit)
	defer deadline.Stop()
	timer := time.NewTimer(time.Until(n.Started().Add(time.Duration(p.share * float64(length)))))
	defer timer.Stop()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-timer.C:
			if p.share > 0 {
				return
			}
		case <-tick.C:
			if reached() || p.path != "" && there(n, p.path) {
				return
			}
		case <-deadline.C:
			t.Fatal("the boot never came to this point")
		}
	}
}

// there reports whether a file exists under its final or its temporary name.
func there(n *node.Node, path string) bool {
	dir, name := path[:strings.LastIndexByte(path, '/')+1], path[strings.LastIndexByte(path, '/')+1:]
	for _, path := range []string{path, dir + "." + name + ".rekindle"} {
		if _, err := os.Lstat(n.Path(path)); err == nil {
			return true
		}
	}
	return false
}

// settled checks that the store and the disk hold the same single set of CAs, and that the interrupted boot left nothing behind.
func (p point) settled(t *testing.T, c *clusters.Cluster, n *node.Node, seen map[string][]byte) {
	t.Helper()
	now := records(t, c)
	for _, name := range pki.Names {
		if was, ok := seen[name]; ok && !bytes.Equal(was, now[name]) {
			t.Errorf("authority %s was written again after the kill", name)
		}
		written := 0
		for _, q := range c.S3.Requests() {
			if q.Method == http.MethodPut && q.Path == c.Path(storekey.Authority(name)) && q.Status == http.StatusOK {
				written++
			}
		}
		if lost := p.fault.Path == storekey.Authority(name) && p.fault.Do == s3.Lost; lost && written != 0 || !lost && written != 1 {
			t.Errorf("authority %s was written %d times", name, written)
		}
		stored := c.Authority(t.Context(), t, name)
		held, err := clusters.Held(n, name)
		if err != nil {
			t.Error(err)
			continue
		}
		if len(held.Certificates)+len(held.Keys) != 1 || held.Fingerprint() != stored.Fingerprint() {
			t.Errorf("authority %s is %s on the disk, and %s in the store", name, held.Fingerprint(), stored.Fingerprint())
		}
		if public := c.Object(t.Context(), t, pki.BundleKey(name)); !bytes.Equal(public, stored.CertificatePEM()) {
			t.Errorf("authority %s is published as\n%s", name, public)
		}
	}
	leaves, err := clusters.Leaves(n)
	if err != nil {
		t.Error(err)
	}
	for path, leaf := range leaves {
		signer := c.Authority(t.Context(), t, leaf.Authority)
		if err := leaf.CheckSignatureFrom(signer.Certificates[0]); err != nil {
			t.Errorf("%s: %v", path, err)
		}
	}
	if len(leaves) != masterLeaves {
		t.Errorf("%d certificates: %v", len(leaves), leaves)
	}
	if err := clusters.Sound(n, true); err != nil {
		t.Error(err)
	}
}

// masterLeaves is the number of certificates on a master that runs etcd: ten as in kubeadm, two for the kubelet, and one each for
// kube-proxy and the join server.
const masterLeaves = 14

// records returns the CA records that are currently in the store.
func records(t *testing.T, c *clusters.Cluster) map[string][]byte {
	t.Helper()
	found := map[string][]byte{}
	for _, name := range pki.Names {
		data, err := c.ReadStore(t.Context(), c.Place, storekey.Authority(name))
		switch {
		case err == nil:
			found[name] = data
		case !strings.Contains(err.Error(), "NoSuchKey"):
			t.Fatal(err)
		}
	}
	return found
}
