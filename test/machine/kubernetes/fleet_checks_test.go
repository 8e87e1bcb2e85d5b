//go:build kubernetes

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"rekindle/agent/discovery"
	"rekindle/agent/etcd"
	"rekindle/agent/status"
	"rekindle/test/fake/vpc"
	"rekindle/test/lab/keyspace"
	"rekindle/test/lab/node"
	lab "rekindle/test/lab/region"
	"rekindle/test/machine/nspawn"
	"rekindle/test/machine/region"
)

const (
	fleetSize = 7
	apiName   = "api.internal.demo"
	peersFile = "/run/rekindle/peers.json"
)

// fleet has what TestFleet expects of its cluster.
type fleet struct {
	zone       string // in Route 53
	uid        string // of etcd's lineage, as first seen
	generation int
}

func (f *fleet) awaitWhole(ctx context.Context, w *world) error {
	return w.Await(ctx, "a whole cluster", func(ctx context.Context) error { return f.whole(ctx, w) })
}

// whole returns an error unless the nodes, AWS and the host all agree on which machines exist, and these are well.
func (f *fleet) whole(ctx context.Context, w *world) error {
	all := w.Machines()
	knows := func(m *region.Machine) error { return w.knows(m, all) }
	if err := errors.Join(agentsReady(all), onEach(all, knows), f.listsMasters(ctx, w), w.leftovers()); err != nil {
		return err // skip the slower checks
	}

	if err := onEach(all, func(m *region.Machine) error {
		if failed, err := m.Run(ctx, "systemctl", "--failed", "--plain", "--no-legend"); err != nil || failed != "" {
			return errors.Join(err, fmt.Errorf("failed units: %s", failed))
		}
		_, err := m.Run(ctx, "rekindle", "status")
		return errors.Join(err, reachesAPI(ctx, m))
	}); err != nil {
		return err
	}

	pods, err := w.ReadyPods(ctx, "app=web")
	if err == nil && len(pods) != 6 {
		err = fmt.Errorf("%d pods are ready, not 6", len(pods))
	}
	return errors.Join(err, w.NodesReady(ctx, fleetSize), f.oneEtcd(ctx, w))
}

// harm does small damage to a whole cluster, which the checks must find, and undoes it.
func (f *fleet) harm(ctx context.Context, w *world) error {
	minion := w.of("minion")[0]
	run := func(command string) func() error {
		return func() error {
			_, err := minion.Run(ctx, "sh", "-c", command)
			return err
		}
	}
	link := func(l vpc.Link) func() error {
		return func() error {
			w.Net.Between([]netip.Addr{minion.PrivateIP}, addressesOf(w.of("master")), l)
			return nil
		}
	}
	group := controlGroup(w.terminated()[0])

	for _, h := range []struct {
		found    string
		do, undo func() error
	}{
		{"failed units: broken", run("systemd-run --quiet --wait --unit=broken false || true"), run("systemctl reset-failed")},
		{"etcd-gone.internal.demo", run("echo 10.61.0.99 etcd-gone.internal.demo >>/etc/hosts"),
			run("grep -v etcd-gone /etc/hosts >/tmp/hosts; cat /tmp/hosts >/etc/hosts")},
		{"a cgroup is left", func() error { return os.Mkdir(group, 0o755) }, func() error { return os.Remove(group) }},
		{"API server", link(vpc.Link{Cut: true}), link(vpc.Link{})},
	} {
		if err := h.do(); err != nil {
			return err
		}
		if err := f.whole(ctx, w); err == nil || !strings.Contains(err.Error(), h.found) {
			w.Errorf("got %v, want %q", err, h.found)
		}
		if err := errors.Join(h.undo(), f.awaitWhole(ctx, w)); err != nil {
			return err
		}
	}
	return nil
}

func reachesAPI(ctx context.Context, m *region.Machine) error {
	k, err := newKubelet(ctx, m)
	if err == nil {
		k.Disconnect()
	}
	return err
}

// seeEachOther returns an error unless each of the machines has exactly these as its live peers.
func seeEachOther(machines []*region.Machine) error {
	return onEach(machines, func(m *region.Machine) error { return sees(m, machines) })
}

func sees(m *region.Machine, seen []*region.Machine) error {
	peers, err := status.ReadPeers(m.Path(peersFile))
	if err != nil {
		return err
	}
	var alive []string
	for _, p := range peers.Filter(nil, []string{"alive", "suspect"}).Peers {
		alive = append(alive, p.Instance)
	}
	return sameSet("live peers", alive, idsOf(seen))
}

// knows is sees, and also compares the cluster's names in the machine's /etc/hosts.
func (w *world) knows(m *region.Machine, seen []*region.Machine) error {
	var got, want []string
	if m.Group != "master" {
		want = append(want, "127.0.0.1 "+apiName)
	}
	for _, master := range w.of("master") {
		address, isSeen := master.PrivateIP.String()+" ", slices.Contains(seen, master)
		if isSeen {
			want = append(want, address+"etcd-"+master.Zone+".internal.demo")
		}
		if isSeen && m.Group == "master" {
			want = append(want, address+apiName)
		}
		if m.Group == "master" { // an unreachable master is still a member
			want = append(want, address+master.ID+".main.etcd.internal.demo")
		}
	}

	hosts, err := os.ReadFile(m.Path("/etc/hosts"))
	for line := range strings.Lines(string(hosts)) {
		if words := strings.Fields(line); len(words) == 2 && strings.HasSuffix(words[1], ".demo") {
			got = append(got, strings.Join(words, " "))
		}
	}
	return errors.Join(err, sees(m, seen), sameSet("/etc/hosts", got, want))
}

// listsMasters checks that Route 53 has exactly the masters, and that each is a seed. Old seeds stay for up to half an hour.
func (f *fleet) listsMasters(ctx context.Context, w *world) error {
	blobs, err := w.keyspace().Region.Store(w.Store())
	if err != nil {
		return err
	}
	seeds, err := discovery.Seeds(ctx, blobs)

	var got, want []string
	for _, m := range w.of("master") {
		want = append(want, m.PrivateIP.String())
		if !slices.ContainsFunc(seeds, func(s discovery.Seed) bool { return s.Instance == m.ID }) {
			err = errors.Join(err, fmt.Errorf("%s is no seed", m.ID))
		}
	}
	for _, r := range w.Cloud.Records(f.zone) {
		if r.Name == apiName+"." && r.Type == "A" {
			got = append(got, r.Values...)
		}
	}
	return errors.Join(err, sameSet("Route 53", got, want))
}

func (w *world) keyspace() *keyspace.Cluster {
	return &keyspace.Cluster{Region: &lab.Region{Cloud: w.Cloud, S3: w.S3}, Store: w.Store(), Name: "main"}
}

// oneEtcd checks that the record and etcd have exactly the masters as voters, and that these have the same leader and keys.
func (f *fleet) oneEtcd(ctx context.Context, w *world) error {
	record, err := w.keyspace().Lineage(ctx)
	if err != nil {
		return err
	}
	f.uid = cmp.Or(f.uid, record.UID)
	settled := record.State == etcd.Running && record.Change == nil
	if record.UID != f.uid || record.Generation != f.generation || !settled {
		return fmt.Errorf("got the lineage %+v, want generation %d of %s, running", record, f.generation, f.uid)
	}

	var masters []*node.Node
	for _, m := range w.of("master") {
		masters = append(masters, m.Node())
	}
	client, err := w.keyspace().Dial(masters...)
	if err != nil {
		return err
	}
	defer client.Close()
	members, err := client.MemberList(ctx)
	if err != nil {
		return err
	}
	var voters []string
	for _, m := range members.Members {
		if !m.IsLearner {
			voters = append(voters, m.Name)
		}
	}

	now, err := client.Get(ctx, "\x00")
	if err != nil {
		return err
	}
	views := map[string]bool{}
	for _, endpoint := range client.Endpoints() {
		own, statusErr := client.Status(ctx, endpoint)
		hash, err := client.HashKV(ctx, endpoint, now.Header.Revision)
		if err := errors.Join(statusErr, err); err != nil {
			return err
		}
		if len(own.Errors) > 0 {
			return fmt.Errorf("%s: %v", endpoint, own.Errors)
		}
		views[fmt.Sprint(own.Header.ClusterId, own.Leader, hash.Hash, hash.CompactRevision)] = true
	}
	if len(views) != 1 {
		return fmt.Errorf("the members differ in cluster, leader, hash or compaction: %v", views)
	}

	want := idsOf(w.of("master"))
	var recorded []string
	for _, m := range record.Members {
		recorded = append(recorded, m.Instance)
	}
	return errors.Join(sameSet("the record's members", recorded, want), sameSet("etcd's voters", voters, want))
}

// leftovers returns an error if a terminated machine has left a mount, a cgroup or a process on the host.
func (w *world) leftovers() error {
	mounts, err := os.ReadFile("/proc/self/mountinfo")
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline") // the pattern is valid
	var commands []byte
	for _, file := range files {
		command, _ := os.ReadFile(file) // the process may have exited
		commands = append(commands, command...)
	}

	for _, id := range w.terminated() {
		_, noGroup := os.Stat(controlGroup(id))
		for what, isLeft := range map[string]bool{
			"a mount":   strings.Contains(string(mounts), filepath.Join(w.Dir, "machines", id)),
			"a cgroup":  noGroup == nil,
			"a process": strings.Contains(string(commands), "\x00--machine="+id+"\x00"),
		} {
			if isLeft {
				err = errors.Join(err, fmt.Errorf("%s is left of %s", what, id))
			}
		}
	}
	return err
}

func (w *world) terminated() (ids []string) {
	for _, i := range w.Cloud.Instances() {
		if i.State() == "terminated" {
			ids = append(ids, i.ID)
		}
	}
	return ids
}

func controlGroup(id string) string { return filepath.Join(nspawn.UnifiedRoot(), "machine-"+id) }

// onEach returns the errors of all machines, with their names.
func onEach(machines []*region.Machine, do func(*region.Machine) error) error {
	errs := make([]error, len(machines))
	var all sync.WaitGroup
	for i, m := range machines {
		all.Go(func() {
			if err := do(m); err != nil {
				errs[i] = fmt.Errorf("%s %s: %w", m.Group, m.ID, err)
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

func sameSet(what string, got, want []string) error {
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		return fmt.Errorf("%s: got %q, want %q", what, got, want)
	}
	return nil
}

func idsOf(machines []*region.Machine) (ids []string) {
	for _, m := range machines {
		ids = append(ids, m.ID)
	}
	return ids
}

func addressesOf(machines []*region.Machine) (addresses []netip.Addr) {
	for _, m := range machines {
		addresses = append(addresses, m.PrivateIP)
	}
	return addresses
}
