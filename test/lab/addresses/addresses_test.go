// Package addresses tests how real agents claim elastic IP addresses and network interfaces in a fake AWS.
package addresses

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
	"rekindle/test/fake/cloud"
	"rekindle/test/lab/labtest"
	"rekindle/test/lab/node"
	"rekindle/test/lab/region"
	"rekindle/test/storm/witness/wait"
)

const store = "s3://rekindle-addresses/cluster"

// Five load balancers race for three addresses. Three get one each, and the other two become ready with a warning. When a holder
// gets notice, one of the two takes over its address. The master attaches the network interface of its zone.
func TestRace(t *testing.T) {
	if testing.Short() {
		t.Skip("builds and boots a cluster")
	}
	dir := t.TempDir()
	p, err := labtest.Prepare(t.Context(), dir, os.Getenv("REKINDLE_BINARY"), "master", "loadbalancer")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute) // takes seconds on an idle machine
	defer cancel()
	r := p.Open(t, store, region.Options{Dir: filepath.Join(dir, "lab")}, "elastic", "addresses", "ERROR")
	userData := r.UserData("")
	var interfaces []string
	for _, subnet := range r.Cloud.Subnets() {
		n, err := r.Cloud.CreateInterface(cloud.Interface{SubnetID: subnet.ID, Tags: map[string]string{"rekindle:interface": "master"}})
		if err != nil {
			t.Fatal(err)
		}
		interfaces = append(interfaces, n.ID)
	}
	err = r.Group("master", region.MasterProfile, 1, append(slices.Clone(userData), "addresses: {networkInterface: rekindle:interface=master}\n"...))
	if err != nil {
		t.Fatal(err)
	}
	allocate := func(use string) string {
		return r.Cloud.AllocateAddress(cloud.Address{Tags: map[string]string{"rekindle:address": use}}).AllocationID
	}
	pool, other := []string{allocate("ingress"), allocate("ingress"), allocate("ingress")}, allocate("egress")
	userData = append(userData, "addresses: {elasticIP: rekindle:address=ingress}\n"...)
	var all []string
	for range 5 {
		i, err := r.Cloud.Launch(cloud.InstanceSpec{Role: region.NodeProfile, UserData: userData, Spot: true, Metadata: cloud.MetadataOptions{Tags: true},
			Tags: map[string]string{"rekindle:role": "loadbalancer", "rekindle:cluster": "demo"}})
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, i.ID)
	}
	r.Cloud.Settle()
	// has maps each associated address to its instance.
	has := func() map[string]string {
		found := map[string]string{}
		for _, id := range pool {
			if a, _ := r.Cloud.Address(id); a.Instance != "" {
				found[a.PublicIP.String()] = a.Instance
			}
		}
		return found
	}
	// settled returns nil if every node is ready and either reports its address or is waiting for one.
	settled := func() error {
		var errs []error
		for _, id := range all {
			errs = append(errs, right(r.Node(id), has()))
		}
		return errors.Join(errs...)
	}
	took := wait.Must(ctx, t, "five nodes and three addresses", settled)
	first := has()
	t.Logf("after %s: %v", took, first)
	if len(first) != 3 {
		t.Fatalf("%d of three addresses are in use", len(first))
	}
	for _, id := range all {
		if !slices.Contains(slices.Collect(maps.Values(first)), id) { // log the status that an operator would see
			said, err := exec.CommandContext(ctx, p.Programs.Rekindle, "status", "--root", r.Node(id).Path("")).Output()
			if err != nil {
				t.Fatal(err)
			}
			t.Logf("%s", said)
			break
		}
	}
	if a, _ := r.Cloud.Address(other); a.Instance != "" {
		t.Errorf("%s has an address with another tag", a.Instance)
	}
	attached := slices.DeleteFunc(interfaces, func(id string) bool { n, _ := r.Cloud.Interface(id); return n.Instance == "" })
	if len(attached) != 1 {
		t.Errorf("the master has %d of the interfaces", len(attached))
	} else if n, _ := r.Cloud.Interface(attached[0]); n.Instance != r.Members("master")[0].ID || n.Index != 1 {
		t.Errorf("the master %s has no second interface: %+v", r.Members("master")[0].ID, n)
	}

	a, _ := r.Cloud.Address(pool[0])
	r.Cloud.InterruptSpot(a.Instance, time.Now().Add(2*time.Minute))
	all = slices.DeleteFunc(all, func(id string) bool { return id == a.Instance })
	took = wait.Must(ctx, t, "four nodes and three addresses", func() error {
		if now := has(); len(now) < 3 || now[a.PublicIP.String()] == a.Instance {
			return errors.New("the address has not moved")
		}
		return settled()
	})
	now := has()
	t.Logf("%s ended; after %s: %v", a.Instance, took, now)
	for address, owner := range first {
		if (owner == a.Instance) == (now[address] == owner) {
			t.Errorf("%s was of %s, and is of %s", address, owner, now[address])
		}
	}
}

// right returns an error if the node's state does not match the address associations in has.
func right(n *node.Node, has map[string]string) error {
	s, err := n.Status()
	if err != nil {
		return err
	}
	waits := slices.ContainsFunc(s.Waits, func(w status.Pending) bool { return w.Name == "elastic IP address" })
	warns := slices.ContainsFunc(s.Warnings, func(w status.Warning) bool { return w.Reason == reasons.ElasticIPMissing })
	environment, err := os.ReadFile(n.Path("etc/rekindle/env"))
	if err != nil {
		return err
	}
	address := ""
	for at, owner := range has {
		if owner == n.ID {
			address = at
		}
	}
	if s.State != status.StateReady || waits != (address == "") || warns != waits || !strings.Contains(string(environment), "\nPUBLIC_IP="+address+"\n") {
		return fmt.Errorf("%s, address %q: %s, waits %t, warns %t", n.ID, address, s.State, waits, warns)
	}
	return nil
}
