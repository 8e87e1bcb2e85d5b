package datadir

import (
	"context"
	"errors"
	"fmt"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/server/v3/config"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/features"
)

// serve runs an etcd server on a data directory until it has served one linearizable read, which proves that it has applied its whole
// log. The server has no listeners and no peers.
func serve(ctx context.Context, data, name string) error {
	logger := quietLogger()
	server, err := etcdserver.NewServer(config.ServerConfig{
		Name: name, DataDir: data, Logger: logger, UnsafeNoFsync: true, // Extract syncs the result
		TickMs: 100, ElectionTicks: 10, InitialElectionTickAdvance: true, PreVote: true,
		// A quota could raise a NOSPACE alarm, which would persist in the result.
		QuotaBackendBytes:      -1,
		SnapshotCount:          etcdserver.DefaultSnapshotCount,
		SnapshotCatchUpEntries: etcdserver.DefaultSnapshotCatchUpEntries,
		BackendFreelistType:    bolt.FreelistMapType,
		MaxTxnOps:              128, MaxRequestBytes: 1536 << 10, MaxLearners: 1,
		CompactionBatchLimit: 1000, CompactionSleepInterval: 10 * time.Millisecond,
		WarningApplyDuration: time.Minute, WarningUnaryRequestDuration: time.Minute,
		AuthToken: "simple", BcryptCost: 10, TokenTTL: 300,
		V2Deprecation:     config.V2DeprDefault,
		ServerFeatureGate: features.NewDefaultServerFeatureGate(name, logger),
	})
	if err != nil {
		return err
	}
	server.Start()
	defer server.HardStop()
	select {
	case <-server.ReadyNotify():
	case <-server.StopNotify():
		return errors.New("etcd stopped before it was ready")
	case <-ctx.Done():
		return fmt.Errorf("etcd is not ready: %w", context.Cause(ctx))
	}
	if err := server.LinearizableReadNotify(ctx); err != nil {
		return fmt.Errorf("etcd is ready, but a linearizable read failed: %w", err)
	}
	return nil
}
