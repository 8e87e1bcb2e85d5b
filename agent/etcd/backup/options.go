package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"rekindle/agent/store"
)

// Source is the single etcd member to back up. *clientv3.Client implements it.
type Source interface {
	Endpoints() []string // exactly one
	Status(ctx context.Context, endpoint string) (*clientv3.StatusResponse, error)
	SnapshotWithVersion(ctx context.Context) (*clientv3.SnapshotResponse, error)
}

// Options configures a Taker. Fields without a default are required.
type Options struct {
	Etcd    Source
	Blobs   store.Blobs
	Records store.Records // the same store as Blobs, for the conditional write of the manifest

	Cluster    string // main or events
	UID        string // of the lineage
	Generation int
	Member     string // name of the member that Etcd connects to
	Reason     Reason // "": a scheduled backup
	Kubernetes string // the version that runs, if known; recorded with a Reason

	SpoolDir string // on the node's disk; created if missing
	Reserve  int64  // bytes to keep free in SpoolDir; 0: 256 MiB

	Workers int           // chunks compressed or checked at once; 0: half the CPUs. Each takes up to 25 MiB
	Rate    int64         // snapshot rate limit in bytes per second, to protect etcd's other clients; 0: 64 MiB
	Stall   time.Duration // how long to wait for data from etcd; 0: 30 s
	// Unhurried slows every phase down, for the sake of etcd's clients. Set it only while other backups and deltas have all writes.
	Unhurried bool

	// Fence is called just before the manifest is written, to check that the lineage is still current. An error aborts the backup.
	Fence func(context.Context) error
	// OnSnapshot, if set, is called synchronously by Take once the snapshot is on disk and its revision is known. Deltas may be added
	// from then on, although the backup is not complete yet. The manifest still lacks Chunks and Stored.
	OnSnapshot func(Entry, Manifest)
	Log        *slog.Logger // nil: silent

	now  func() time.Time
	free func(dir string) (int64, error)
}

func (o *Options) complete() error {
	switch {
	case o.Etcd == nil || o.Blobs == nil || o.Records == nil || o.Fence == nil:
		return errors.New("Options.Etcd, Blobs, Records and Fence are required")
	case len(o.Etcd.Endpoints()) != 1:
		return fmt.Errorf("the client has %d endpoints: status and snapshot must come from one member", len(o.Etcd.Endpoints()))
	case o.Cluster == "" || o.UID == "" || o.Member == "" || o.Generation < 1:
		return errors.New("Options.Cluster, UID, Member and Generation are required")
	case o.SpoolDir == "":
		return errors.New("Options.SpoolDir is required")
	}
	o.setDefaults()
	return nil
}

func (o *Options) setDefaults() {
	o.Reserve = cmp.Or(o.Reserve, 256<<20)
	o.Workers = cmp.Or(o.Workers, workers())
	o.Rate = cmp.Or(o.Rate, 64<<20)
	o.Stall = cmp.Or(o.Stall, stallLimit)
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.now == nil {
		o.now = time.Now
	}
	if o.free == nil {
		o.free = FreeSpace
	}
}

// An unhurried backup handles unhurriedRate bytes a second, or as many as end each phase within unhurriedPhase.
const (
	unhurriedRate  = 20 << 20
	unhurriedPhase = time.Minute
)

// rate returns the bytes a second at which a database of this size is compressed and checked.
func (o *Options) rate(size int64) int64 {
	if !o.Unhurried {
		return unlimited
	}
	return max(unhurriedRate, size/int64(unhurriedPhase.Seconds()))
}

// stallLimit is the default for Options.Stall.
const stallLimit = 30 * time.Second

// workers returns the default number of workers, which leaves half of the CPUs to etcd.
func workers() int { return max(1, runtime.GOMAXPROCS(0)/2) }
