package etcd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"rekindle/agent/osfile"
	"rekindle/agent/plan"
	"rekindle/agent/store"
)

// Successor is a cluster that runs on etcd.replica, and has replaced this node's if it is newer. The node notes it on its own disk, because
// its store may be down, and cannot be fenced then.
type Successor struct {
	Store      string `json:"store"`
	UID        string `json:"uid"`
	Generation int    `json:"generation"`
}

// replaces reports whether the successor is a later generation of that lineage.
func (s *Successor) replaces(uid string, generation int) bool {
	return s.UID == uid && s.Generation > generation
}

// SuccessorFiles keeps a Successor for each etcd cluster in a directory. The zero value has none.
type SuccessorFiles struct{ Dir string }

func (f SuccessorFiles) path(cluster string) string {
	return filepath.Join(f.Dir, "etcd-"+cluster+".successor")
}

// read returns nil if the cluster has no successor.
func (f SuccessorFiles) read(cluster string) (*Successor, error) {
	if f.Dir == "" {
		return nil, nil
	}
	data, err := os.ReadFile(f.path(cluster))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}

	successor := new(Successor)
	if err == nil {
		err = json.Unmarshal(data, successor)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w; remove it only if the cluster has not failed over", f.path(cluster), err)
	}
	return successor, nil
}

func (f SuccessorFiles) write(cluster string, successor *Successor) error {
	data, err := json.Marshal(successor)
	if err = errors.Join(err, os.MkdirAll(f.Dir, 0o755)); err != nil {
		return err
	}
	return osfile.WriteFile(f.path(cluster), data, 0o600, "")
}

// successor returns what this node has noted, or nil.
func (r *Reconciler) successor(cluster string) (noted *Successor, err error) {
	r.memory().of(cluster, func(w *clusterMemory) { noted = w.successor })
	if noted != nil {
		return noted, nil
	}
	return r.Successors.read(cluster)
}

// noteSuccessor keeps an older member from starting again. If the disk is full, that holds until the agent ends.
func (r *Reconciler) noteSuccessor(cluster string, successor *Successor) error {
	r.memory().of(cluster, func(w *clusterMemory) { w.successor = successor })
	return r.Successors.write(cluster, successor)
}

func (r *Reconciler) forgetSuccessor(cluster string) error {
	r.memory().of(cluster, func(w *clusterMemory) { w.successor = nil })
	return os.RemoveAll(r.Successors.path(cluster))
}

// HeedReplica stops the member and fences this node's store, if the cluster has failed over to the replica with that name. It reports
// whether it has. The member stops first, and even after ctx has ended, since the store may not answer.
func (r *Reconciler) HeedReplica(ctx context.Context, replica store.Records, name string, member plan.Etcd) (bool, error) {
	there, _, err := ReadLineage(ctx, replica, member.Name)
	switch {
	case errors.Is(err, store.ErrAbsent):
		return false, nil
	case err != nil || there.Store != name:
		return false, err
	case there.MovedTo == r.Store: // the cluster has come back
		return false, r.forgetSuccessor(member.Name)
	case there.MovedTo != "":
		return false, nil
	}

	successor := &Successor{Store: name, UID: there.UID, Generation: there.Generation}
	noteErr := r.noteSuccessor(member.Name, successor)
	stopped, stopErr := r.stopFor(context.WithoutCancel(ctx), member, successor)
	fenced, fenceErr := r.fenceFor(ctx, member.Name, there)
	return stopped || fenced, errors.Join(noteErr, stopErr, fenceErr)
}

// stopFor stops the member if it runs, and the successor replaces it.
func (r *Reconciler) stopFor(ctx context.Context, member plan.Etcd, successor *Successor) (replaced bool, err error) {
	if busy, err := r.Disk.Busy(ctx, member); err != nil || !busy {
		return false, err
	}
	found, err := r.Disk.Inspect(ctx, member)
	if err != nil || found.Marker == nil || !successor.replaces(found.Marker.UID, found.Marker.Generation) {
		return false, err
	}
	return true, r.stop(ctx, member, failedOverTo(successor.Store))
}

// fenceFor fences this node's store, if the record of another store is the newer one.
func (r *Reconciler) fenceFor(ctx context.Context, cluster string, there *Lineage) (replaced bool, err error) {
	here, err := r.Lineage(ctx, cluster)
	if err != nil || here == nil || here.UID != there.UID || here.Generation > there.Generation {
		return false, err
	}
	if here.IsCopyIn(r.Store) { // it says nothing about the cluster that runs here
		return false, nil
	}
	if here.Generation == there.Generation { // neither is the newer one, so an operator has to choose
		return false, fmt.Errorf("%s claims generation %d too, so two clusters may run: stop the masters of one, and run "+
			"`rekindle etcd failover STORE --old-store THAT` on the other", there.Store, there.Generation)
	}
	return true, FenceStore(ctx, r.Records, r.Logger, cluster, there)
}
