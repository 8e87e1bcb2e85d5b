package etcd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"rekindle/agent/plan"
	"rekindle/agent/store"
	"rekindle/internal/osfile"
)

// Successor is a cluster that runs on etcd.replica, and has replaced this node's if it is newer. The node notes it on its own disk, because
// its store may be down, and cannot be fenced then.
type Successor struct {
	Store      string `json:"store"`
	UID        string `json:"uid"`
	Generation int    `json:"generation"`
	// Indirect says that the replica's fence named the store. The cluster may have left that one too.
	Indirect bool `json:"indirect,omitempty"`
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
	if err != nil {
		return err
	}
	if err := os.MkdirAll(f.Dir, 0o755); err != nil {
		return err
	}
	return osfile.WriteDurably(f.path(cluster), data, 0o600)
}

// successor returns what this node has noted, or nil.
func (r *Reconciler) successor(cluster string) (noted *Successor, err error) {
	r.memory().of(cluster, func(w *clusterMemory) { noted = w.successor })
	if noted != nil {
		return noted, nil
	}
	return r.Successors.read(cluster)
}

// HeedReplica stops the member and fences this node's store, if the cluster has failed over to the replica with that name. It reports
// whether it has. ctx bounds only the read of the replica. The member stops first, since the store may not answer.
func (r *Reconciler) HeedReplica(ctx context.Context, replica store.Records, name string, member plan.Etcd) (bool, error) {
	readErr := r.noteReplica(ctx, replica, name, member.Name)
	successor, err := r.successor(member.Name)
	if successor == nil || successor.Store == r.Store {
		return false, errors.Join(readErr, err)
	}

	stopped, stopErr := r.stopFor(context.WithoutCancel(ctx), member, successor)
	fenced, fenceErr := r.fenceFor(context.WithoutCancel(ctx), member.Name, successor)
	return stopped || fenced, errors.Join(readErr, stopErr, fenceErr)
}

// noteReplica notes where the cluster runs, if the replica has a record of its own. If that is a fence, the cluster has moved on, or back.
func (r *Reconciler) noteReplica(ctx context.Context, replica store.Records, name, cluster string) error {
	there, _, err := ReadLineage(ctx, replica, cluster)
	if errors.Is(err, store.ErrAbsent) {
		return nil
	}
	if err != nil || there.Store != name {
		return err
	}

	successor := &Successor{Store: there.Home(), UID: there.Unfenced().UID, Generation: there.Generation, Indirect: there.MovedTo != ""}
	r.memory().of(cluster, func(w *clusterMemory) { w.successor = successor }) // the disk may be full
	return r.Successors.write(cluster, successor)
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

// fenceTimeout is how long one attempt to fence the node's own store takes at most. A boot waits for it.
const fenceTimeout = 5 * time.Second

// fenceFor fences this node's store, if the successor is newer than its record.
func (r *Reconciler) fenceFor(ctx context.Context, cluster string, next *Successor) (replaced bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, fenceTimeout)
	defer cancel()
	here, err := r.Lineage(ctx, cluster)

	switch {
	case err != nil || here == nil || here.IsCopyIn(r.Store): // a copy says nothing about the cluster that runs here
		return false, err
	case next.replaces(here.UID, here.Generation):
		return true, FenceStore(ctx, r.Records, r.Logger, cluster, &Lineage{Store: next.Store, UID: next.UID, Generation: next.Generation})
	case here.UID == next.UID && here.Generation == next.Generation && !next.Indirect: // an operator has to choose
		return false, fmt.Errorf("%s claims generation %d too, so two clusters may run: stop the masters of one, and run "+
			"`rekindle etcd failover STORE --old-store THAT` on the other", next.Store, next.Generation)
	}
	return false, nil
}
