//go:build kubernetes

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"rekindle/agent/status"
	lab "rekindle/test/lab/region"
	"rekindle/test/machine/region"
	"rekindle/test/storm/witness"
)

// removal is one move, as docs/guides/move-in.md describes it.
type removal struct {
	masters, workers []*region.Machine // the old ones that still run
	witnesses        *witnesses
	complaints       error // of the witnesses; they do not keep the later steps from running
}

// TestMoveIn retires every machine of a kubeadm cluster, and then loses all new masters.
func TestMoveIn(t *testing.T) {
	r := new(removal)
	r.run(t,
		step{"the second old master is retired", 3 * time.Minute, r.retire},
		step{"the last old master is retired", 3 * time.Minute, r.retire},
		step{"clean up", 2 * time.Minute, r.cleanUp},
		step{"its users stop", time.Minute, r.hear},
		step{"all new masters are terminated", 5 * time.Minute, r.loseMasters},
		step{"the Secrets move to a KMS key", 15 * time.Minute, toKMS},
	)
}

// TestMoveBack gives the cluster back after one old master has been retired.
func TestMoveBack(t *testing.T) {
	r := new(removal)
	r.run(t,
		step{"back", 6 * time.Minute, r.back},
		step{"its users stop", time.Minute, r.hear},
	)
}

// run takes the first half of a move, and then the given steps.
func (r *removal) run(t *testing.T, rest ...step) {
	defer func() { r.witnesses.end() }()

	o := options
	o.Prefixes = 1
	life(t, o, append([]step{
		{"kubeadm makes three masters and two workers", 10 * time.Minute, r.build},
		{"its users begin", 3 * time.Minute, func(ctx context.Context, w *world) (err error) {
			r.witnesses, err = startWitnesses(ctx, w, r.masters[2])
			return err
		}},
		{"keys", time.Minute, r.importKeys},
		{"publish", 3 * time.Minute, r.publish},
		{"a master that comes too early creates nothing", 2 * time.Minute, tooEarly},
		{"adopt", time.Minute, r.adopt},
		{"masters", 8 * time.Minute, r.joinMasters},
		{"workers", 8 * time.Minute, r.replaceWorkers},
		{"the first old master is retired", 3 * time.Minute, r.retire},
	}, rest...))
	if r.complaints != nil {
		t.Error(r.complaints)
	}
}

func (r *removal) hear(ctx context.Context, w *world) error {
	r.complaints = r.witnesses.testify(ctx, w)
	return nil
}

// typed runs a command of the manual, and logs it with its output.
func (w *world) typed(ctx context.Context, args ...string) (string, error) {
	manual, err := os.ReadFile(filepath.Join(options.Module, "../docs/guides/move-in.md"))
	if verb := "rekindle " + args[0]; err == nil && !strings.Contains(string(manual), verb) {
		err = fmt.Errorf("docs/guides/move-in.md does not have %q", verb)
	}
	if err != nil {
		return "", err
	}

	said, err := w.Command(ctx, args...)
	w.Logf("%s $ rekindle %s\n%s", time.Now().Format(time.TimeOnly), strings.Join(args, " "), said)
	return said, err
}

// next waits until `move status` names a step.
func (w *world) next(ctx context.Context, name string, flags ...string) error {
	args := append([]string{"move", "status", region.Store}, flags...)
	err := w.Await(ctx, "the step "+name, func(ctx context.Context) error {
		if said, _ := w.Command(ctx, args...); !strings.Contains(said, "\nnext         "+name+":") { // it exits with 3 until the end
			time.Sleep(2 * time.Second)
			return errors.New(said)
		}
		return nil
	})
	if err == nil {
		_, _ = w.typed(ctx, args...)
	}
	return err
}

// balance puts the old masters that remain behind the load balancer, with or without the new ones.
func (r *removal) balance(w *world, withNew bool) {
	old := slices.Clone(r.masters)
	w.Balance(func(m *region.Machine) bool { return slices.Contains(old, m) || withNew && m.Group == "master" })
}

func (r *removal) build(ctx context.Context, w *world) error {
	old := byKubeadm{w.Cluster, options}
	for i := range 5 {
		m, err := old.oldMachine(ctx)
		if err != nil {
			return err
		}
		if i < 3 {
			r.masters = append(r.masters, m)
			r.balance(w, false)
		} else {
			r.workers = append(r.workers, m)
		}

		if i == 0 {
			err = old.initCluster(ctx, m)
		} else {
			err = old.joinCluster(ctx, m, i < 3)
		}
		if err != nil {
			return err
		}
	}
	return w.Await(ctx, "nodes", func(ctx context.Context) error { return w.NodesReady(ctx, 5) })
}

func (r *removal) live() string { return "--live=https://" + r.masters[0].PrivateIP.String() + ":2379" }

func (r *removal) importKeys(ctx context.Context, w *world) error {
	if err := w.next(ctx, "keys"); err != nil {
		return err
	}
	_, err := w.typed(ctx, "pki", "import", r.masters[0].Path("/etc/kubernetes/pki"), region.Store, "--cluster", movedCluster,
		"--encryption-config", r.masters[0].Path("/etc/kubernetes/encryption.yaml"))
	return err
}

// publish converts the cluster's own configuration. The directory already has what `rekindle mirror` would put there.
func (r *removal) publish(ctx context.Context, w *world) error {
	input, file := filepath.Join(w.TempDir(), "kubeadm.yaml"), filepath.Join(w.Assets, "cluster.yaml")
	configuration, err := w.Kubectl(ctx, "-n", "kube-system", "get", "configmap", "kubeadm-config", "kubelet-config", "-o", "yaml")
	if err = errors.Join(err, os.WriteFile(input, []byte(configuration), 0o600), os.Remove(file), os.RemoveAll(filepath.Join(w.Assets, "addons"))); err != nil {
		return err
	}
	if _, err := w.typed(ctx, "convert", "kubeadm", input, "--to", w.Assets); err != nil {
		return err
	}

	// The Terraform module would put this into the user-data.
	err = edit(file, "\ncluster:", "\njoin: {iamRoles: ["+lab.NodeProfile+"]}\ntimeouts: {resync: 30s}\ncluster:")
	return errors.Join(err, w.Publish(ctx), w.next(ctx, "adopt", r.live()))
}

func edit(file, old, now string) error {
	data, err := os.ReadFile(file)
	if err == nil && !strings.Contains(string(data), old) {
		err = fmt.Errorf("%s lacks %q:\n%s", file, old, data)
	}
	return errors.Join(err, os.WriteFile(file, []byte(strings.Replace(string(data), old, now, 1)), 0o644))
}

func tooEarly(ctx context.Context, w *world) error {
	return errors.Join(w.Group("master", lab.MasterProfile, 1), w.Await(ctx, "its refusal", func(context.Context) error {
		for _, m := range w.of("master") {
			if s, err := m.Status(); err == nil && s.State != status.StateReady && strings.Contains(s.Message, "its data is not here yet") {
				w.Log(s.Message)
				return nil
			}
		}
		return errors.New("no master says that it waits for the data")
	}))
}

func (r *removal) adopt(ctx context.Context, w *world) error {
	_, err := w.typed(ctx, "etcd", "adopt", "--store", region.Store, r.live(), "--yes")
	return err
}

// grow launches a group's instances beside so many nodes. They come one at a time, because all machines share the processors.
func (w *world) grow(ctx context.Context, group string, size, others int) error {
	for n := 1; n <= size; n++ {
		if err := errors.Join(w.Cloud.SetDesired(group, n), w.Await(ctx, "a "+group, func(ctx context.Context) error {
			if err := agentsReady(w.of(group)); err != nil {
				return err
			}
			return w.NodesReady(ctx, others+n)
		})); err != nil {
			return err
		}
	}
	return nil
}

// joinMasters checks that each new master serves the old token and the old Secret.
func (r *removal) joinMasters(ctx context.Context, w *world) error {
	if err := w.grow(ctx, "master", 3, 5); err != nil {
		return err
	}

	for _, m := range w.of("master") {
		if err := r.witnesses.holder.read(ctx, m.PrivateIP.String()+":443"); err != nil {
			return err
		}
	}
	return w.next(ctx, "workers")
}

func (w *world) drain(ctx context.Context, nodes ...string) error {
	if _, err := w.Kubectl(ctx, append([]string{"cordon"}, nodes...)...); err != nil {
		return err
	}
	for _, name := range nodes {
		if _, err := w.Kubectl(ctx, "drain", name, "--ignore-daemonsets", "--delete-emptydir-data"); err != nil {
			return err
		}
	}
	return w.workloadsReady(ctx)
}

func (r *removal) replaceWorkers(ctx context.Context, w *world) error {
	if err := errors.Join(w.Group("minion", lab.NodeProfile, 0), w.grow(ctx, "minion", 2, 8)); err != nil {
		return err
	}
	if err := w.drain(ctx, nodeName(r.workers[0]), nodeName(r.workers[1])); err != nil {
		return err
	}
	return w.next(ctx, "retire")
}

// retire takes out the oldest master.
func (r *removal) retire(ctx context.Context, w *world) error {
	m := r.masters[0]
	if len(r.masters) == 1 {
		if err := r.witnesses.visit(ctx, w, w.of("minion")[0]); err != nil {
			return err
		}
	}
	command := []string{"move", "retire", region.Store, nodeName(m), "--yes"}
	if said, err := w.Command(ctx, command...); err == nil || !strings.Contains(said, "still runs") {
		return fmt.Errorf("retiring a master whose API server runs printed %q", said)
	}

	r.masters = r.masters[1:]
	r.balance(w, true)
	if err := w.drain(ctx, nodeName(m)); err != nil {
		return err
	}
	defer r.witnesses.stopping()()
	if _, err := m.Run(ctx, "sh", "-c", "mv /etc/kubernetes/manifests/kube-*.yaml /etc/kubernetes/"); err != nil {
		return err
	}
	if err := w.Await(ctx, "its API server to stop", func(ctx context.Context) error {
		_, err := m.Run(ctx, "sh", "-c", "! grep -qsx kube-apiserver /proc/[0-9]*/comm")
		return err
	}); err != nil {
		return err
	}

	if _, err := w.typed(ctx, command...); err != nil {
		return err
	}
	return w.discard(ctx, m)
}

// discard terminates old machines, and deletes their Nodes.
func (w *world) discard(ctx context.Context, all ...*region.Machine) error {
	for _, m := range all {
		w.Cloud.Terminate(m.ID)
		if _, err := w.Kubectl(ctx, "delete", "node", nodeName(m), "--ignore-not-found"); err != nil {
			return err
		}
	}
	return nil
}

func (r *removal) cleanUp(ctx context.Context, w *world) error {
	if err := errors.Join(w.next(ctx, "clean up"), w.discard(ctx, r.workers...), w.next(ctx, "done")); err != nil {
		return err
	}
	if said, err := w.typed(ctx, "move", "back", region.Store, "--yes"); err == nil {
		return fmt.Errorf("going back without an old master printed %q", said)
	}
	w.size = 5
	return w.Await(ctx, "the new nodes", func(context.Context) error { return w.settled() })
}

// loseMasters terminates all masters with their disks. The cluster that the store brings back is the old one.
func (r *removal) loseMasters(ctx context.Context, w *world) error {
	s, lost := r.witnesses, w.of("master")
	visitor, err := witness.Start(ctx, witness.Options{Checks: s.visitor()})
	if err != nil {
		return err
	}
	defer visitor.Stop()

	if err := w.backedUp(ctx); err != nil {
		return err
	}
	start := time.Now()
	for _, m := range lost {
		w.Cloud.Terminate(m.ID)
	}
	w.Cloud.Settle()
	if err := w.Await(ctx, "the API", func(ctx context.Context) error { return s.holder.read(ctx, w.Front()) }); err != nil {
		return err
	}
	w.Logf("measured: the old token reads the Secret %s after the loss", time.Since(start).Round(100*time.Millisecond))

	settled := w.Await(ctx, "the successors", func(ctx context.Context) error { return errors.Join(w.settled(), w.NodesReady(ctx, 5)) })
	missing, err := w.lost(ctx, s.group.Testimony())
	if len(missing) > 0 {
		err = fmt.Errorf("%d acknowledged writes are lost", len(missing))
	}
	return errors.Join(settled, err, visitor.Stop().Unharmed(), s.sameObjects(ctx, w))
}

// backedUp waits until the store has all that etcd has now.
func (w *world) backedUp(ctx context.Context) error {
	client, err := etcdOf(ctx, w.of("master")[0])
	if err != nil {
		return err
	}
	defer client.Close()
	now, err := client.Get(ctx, "any key")
	if err != nil {
		return err
	}

	return w.Await(ctx, "a delta", func(context.Context) error {
		for _, m := range w.of("master") {
			if s, err := m.Status(); err == nil && len(s.Etcd) > 0 && s.Etcd[0].Delta != nil && s.Etcd[0].Delta.Reaches >= now.Header.Revision {
				return nil
			}
		}
		return fmt.Errorf("no master has stored revision %d", now.Header.Revision)
	})
}

// toKMS adds a KMS key to the old EncryptionConfiguration. Every Secret is rewritten once, so none was stored in plain text in between.
func toKMS(ctx context.Context, w *world) error {
	key := w.newKey()
	err := edit(filepath.Join(w.Assets, "cluster.yaml"), "\n  encryptionConfig:", fmt.Sprintf("\n  encryptionKeys: [%q]\n  encryptionConfig:", key.ARN))
	if err = errors.Join(err, w.Publish(ctx), w.under(ctx, key)); err != nil {
		return err
	}

	client, err := etcdOf(ctx, w.of("master")[0])
	if err != nil {
		return err
	}
	defer client.Close()
	stored, err := client.Get(ctx, "/registry/secrets/default/password")
	if err == nil && stored.Kvs[0].Version != 2 {
		err = fmt.Errorf("the Secret was written %d times, want twice", stored.Kvs[0].Version)
	}
	return err
}

func (r *removal) back(ctx context.Context, w *world) error {
	if _, err := w.Kubectl(ctx, "uncordon", nodeName(r.workers[0]), nodeName(r.workers[1])); err != nil {
		return err
	}
	var ours []string
	for _, m := range slices.Concat(w.of("minion"), w.of("master")) {
		ours = append(ours, m.ID)
	}
	if err := w.drain(ctx, ours...); err != nil {
		return err
	}

	r.balance(w, false)
	defer r.witnesses.stopping()()
	if _, err := w.typed(ctx, "move", "back", region.Store, "--yes"); err != nil {
		return err
	}
	if err := errors.Join(w.Cloud.SetDesired("master", 0), w.Cloud.SetDesired("minion", 0), w.next(ctx, "back")); err != nil {
		return err
	}
	if err := w.Await(ctx, "the new instances to end", func(ctx context.Context) error {
		if n := len(w.Machines()); n > 4 {
			return fmt.Errorf("%d machines run", n)
		}
		_, err := w.Kubectl(ctx, append([]string{"delete", "--ignore-not-found", "node"}, ours...)...)
		return errors.Join(err, w.NodesReady(ctx, 4))
	}); err != nil {
		return err
	}

	// The old controllers and the old scheduler are in charge again.
	_, err := w.Kubectl(ctx, "delete", "pod/ledger-0")
	return errors.Join(err, w.workloadsReady(ctx))
}
