package podnet

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// record is the content of storekey.Network. Fields are only ever added.
type record struct {
	Owner string `json:"owner"` // ownerAgent or ownerCluster
}

const (
	ownerAgent   = "rekindle"
	ownerCluster = "cluster" // the cluster has its own CNI plugin
)

// Managed reports whether the cluster uses the agent's pod network. Clusters that predate the record have their own network and keep it.
//
// The first master decides for all nodes. A master sees the record before it announces itself in the seeds, so seeds without a record come
// from older agents. If mayWrite is true, this node may write the record; otherwise it only reads. An error means that the answer is
// unknown.
func Managed(ctx context.Context, records store.Records, mayWrite bool) (bool, error) {
	managed, err := read(ctx, records)
	if !errors.Is(err, store.ErrAbsent) {
		return managed, err
	}
	_, _, err = records.Get(ctx, storekey.Seeds)
	if err != nil && !errors.Is(err, store.ErrAbsent) {
		return false, err
	}
	managed = err != nil
	if mayWrite {
		return write(ctx, records, managed)
	}
	if managed {
		return true, nil // no master has announced itself yet: the cluster is new
	}
	managed, err = read(ctx, records) // the first master may have written both in between
	if errors.Is(err, store.ErrAbsent) {
		return false, nil
	}
	return managed, err
}

func read(ctx context.Context, records store.Records) (managed bool, err error) {
	data, _, err := records.Get(ctx, storekey.Network)
	if err != nil {
		return false, err
	}
	var r record
	if err := json.Unmarshal(data, &r); err != nil {
		return false, fmt.Errorf("%s: %w", storekey.Network, err)
	}
	switch r.Owner {
	case ownerAgent, ownerCluster:
		return r.Owner == ownerAgent, nil
	}
	return false, fmt.Errorf("%s: owner %q is neither %s nor %s", storekey.Network, r.Owner, ownerAgent, ownerCluster)
}

// write creates the record. If another master created it first, that record wins.
func write(ctx context.Context, records store.Records, managed bool) (bool, error) {
	r := record{Owner: ownerCluster}
	if managed {
		r.Owner = ownerAgent
	}
	data, err := json.Marshal(r)
	if err != nil {
		return false, err
	}
	_, err = records.Put(ctx, storekey.Network, append(data, '\n'), "")
	if errors.Is(err, store.ErrConflict) {
		return read(ctx, records)
	}
	return managed && err == nil, err
}

// LeaveToCluster records that a cluster which moves in has its own pod network. It overrides a master that has booted before the move.
func LeaveToCluster(ctx context.Context, records store.Records) error {
	return store.Change(ctx, records, storekey.Network, func([]byte) ([]byte, error) { return json.Marshal(record{Owner: ownerCluster}) })
}

// CopyOwner records in a clone's store who provides the original's pod network.
func CopyOwner(ctx context.Context, from, to store.Records) error {
	managed, err := Managed(ctx, from, false)
	if err == nil {
		_, err = write(ctx, to, managed)
	}
	return err
}
