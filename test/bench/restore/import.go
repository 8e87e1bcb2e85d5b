package main

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"os"

	"rekindle/agent/store"
	"rekindle/operator/etcd/admin"
	"rekindle/operator/etcd/snapshot"
	"rekindle/test/bench"
	"rekindle/test/bench/s3server"
)

// importSnapshot fetches and checks the snapshot, and stores it as a backup in a directory. Its arguments are the URL and that directory.
func importSnapshot(ctx context.Context, args []string) error {
	if len(args) != 2 {
		return errors.New("usage: restore import URL DIR")
	}
	anon := bench.WatchMemory(ctx)

	// The database has no objects of Kubernetes, which only the etcd for events may lack.
	operator := &admin.Operator{Store: store.NewDir(args[1]), Cluster: "events", Logger: slog.New(slog.DiscardHandler)}
	source, err := snapshot.Find(ctx, "s3://bucket/"+plain, operator.Cluster, func(string) (store.Blobs, error) { return s3server.Store(args[0]), nil })
	if err != nil {
		return err
	}
	found, err := operator.ReadSnapshot(ctx, args[1], source.Open)
	if err != nil {
		return err
	}
	defer found.Close()
	if _, err := operator.Import(ctx, admin.StoreState{}, found); err != nil {
		return err
	}

	var o outcome
	if o.Anon, err = anon(); err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(o)
}
