package etcd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// Closure is the last voter's word that it has stopped all writes at a revision, and that the store has them. It decides nothing, so it
// is no part of the lineage. It lets the next master prove that nothing is lost.
type Closure struct {
	UID        string    `json:"uid"`
	Generation int       `json:"generation"`
	Revision   int64     `json:"revision"`
	At         time.Time `json:"at"`
}

// RecordClosure writes that a cluster is closed at a revision.
func (r *Reconciler) RecordClosure(ctx context.Context, cluster string, revision int64) error {
	record, _, err := ReadLineage(ctx, r.Records, cluster)
	if err != nil || record.on(r.Instance) == nil {
		return err
	}

	c := Closure{UID: record.UID, Generation: record.Generation, Revision: revision, At: time.Now().UTC().Truncate(time.Second)}
	return store.Change(ctx, r.Records, storekey.Closure(cluster), func([]byte) ([]byte, error) { return json.Marshal(c) })
}

// WithdrawClosure empties the closure of a generation that goes on with this node's member.
func (r *Reconciler) WithdrawClosure(ctx context.Context, cluster string) error {
	data, _, err := r.Records.Get(ctx, storekey.Closure(cluster))
	if err != nil && !errors.Is(err, store.ErrAbsent) {
		return err
	}
	var c Closure
	if json.Unmarshal(data, &c) != nil || c.UID == "" {
		return nil //nolint:nilerr // there is none
	}

	record, _, err := ReadLineage(ctx, r.Records, cluster)
	if err != nil || record.Generation != c.Generation || record.on(r.Instance) == nil {
		return err
	}
	return store.Change(ctx, r.Records, storekey.Closure(cluster), func([]byte) ([]byte, error) { return []byte("{}"), nil })
}

// closureLimit is how long a restore waits for the closure, without which it merely says less.
const closureLimit = 3 * time.Second

// compareWithClosure adds to a restore's result whether it has all that the previous generation had when it was closed.
func (r *Reconciler) compareWithClosure(ctx context.Context, cluster string, request Build, built *Built) {
	if built.Reached == 0 || len(request.Rollback) > 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, closureLimit)
	defer cancel()

	var c Closure
	data, _, err := r.Records.Get(ctx, storekey.Closure(cluster))
	switch {
	case err != nil, json.Unmarshal(data, &c) != nil:
	case c.UID != request.Marker.UID, c.Generation != request.Marker.Generation-1:
	case built.Reached >= c.Revision:
		built.Closed = c.At
	default:
		built.Warnings = append(built.Warnings, fmt.Sprintf("writes are lost: the last master closed the cluster at revision %d, "+
			"but the backup reaches only %d; run `rekindle etcd verify`", c.Revision, built.Reached))
	}
}
