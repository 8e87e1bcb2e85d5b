package overview

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/etcd"
	"rekindle/agent/health/bulletin"
	"rekindle/agent/rollout/storecheck"
	"rekindle/agent/status"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/operator/directory"
	"rekindle/operator/etcd/access"
	"rekindle/operator/etcd/admin"
	rollouts "rekindle/operator/rollout/admin"
)

const (
	maxTroubles  = 30      // bulletins that are read
	maxBulletin  = 1 << 20 // bytes; a real one has about 10 KB
	maxNewcomers = 20      // recent bulletins that are read although no record may name their servers
)

var instanceID = regexp.MustCompile(`^i-[0-9a-f]{8,17}$`)

// EtcdClusters are the names that etcd clusters can have.
var EtcdClusters = []string{"main", "events"}

// ErrEmpty means that the store holds nothing of a cluster.
var ErrEmpty = errors.New("no publication, no etcd and no node's report")

var errMalformed = errors.New("not a record that this version of rekindle reads")

// Source is where a cluster's records are.
type Source struct {
	Place   string
	Store   store.Store
	Publish assets.Target // the same store
	Flags   []string      // those that a printed command needs to reach the store
	Cloud   Cloud
	// ClockAhead returns how far the store's clock is ahead of this machine's, once the store has answered. It may be nil.
	ClockAhead func() time.Duration
}

// Records is what a store says about its cluster. What could not be read is in Errors, and is unknown, not absent.
type Records struct {
	Place    string
	Flags    []string // as in Source
	Rollout  *rollouts.State
	Contents storecheck.Result // of the published objects, by their listing
	Etcd     []EtcdRecords
	Servers  map[string]Posted // by instance; the zero value for a server without a bulletin
	Troubles []Posted          // newest first
	More     int               // troubles beyond those
	Charts   []directory.PublishedChart
	Logs     []Log
	Errors   []error
	Partial  bool // an error may have hidden a master

	Listed     time.Time     // when the bulletins were listed, by this machine's clock
	ClockAhead time.Duration // of the store's clock over this machine's

	Machines  map[string]Machine // by instance
	NoEC2     error              // why Machines is empty
	Refreshes []GroupRefresh
	// These are read only if an instance is absent. What could not be read is in Unasked, and does not change the verdict.
	Groups   []GroupRecords
	Health   *config.Health // of cluster.yaml
	Closure  etcd.Closure
	NodeName string // its node.name
	Unasked  []error
}

// EtcdRecords are the records of one etcd cluster.
type EtcdRecords struct {
	Cluster string
	admin.StoreState
	Reach *admin.Reach
	Drill *status.EtcdDrill
}

// Posted is a bulletin in the store. Status is nil if there is none.
type Posted struct {
	bulletin.Bulletin
	Instance string
	Unread   bool      // there may be a bulletin, but it cannot be read
	At       time.Time // by the store's clock
}

// reader fills Records from several goroutines.
type reader struct {
	Source
	mu sync.Mutex
	Records
	bulletins map[string]store.Blob // by instance
	unlisted  bool                  // the listing of bulletins has failed
}

// Read reads the records. The number of its requests does not grow with the cluster. It fails only if it finds nothing.
func Read(ctx context.Context, from Source, now time.Time) (Records, error) {
	r := &reader{Source: from, Records: Records{Place: from.Place, Flags: from.Flags, Servers: map[string]Posted{}},
		bulletins: map[string]store.Blob{}}
	var reading sync.WaitGroup
	reading.Go(func() { r.readRollout(ctx) })
	reading.Go(func() { r.listBulletins(ctx, now) })
	reading.Go(func() { r.readTroubles(ctx, now) })
	for _, cluster := range EtcdClusters {
		reading.Go(func() { r.readEtcd(ctx, cluster) })
	}
	reading.Wait()
	slices.SortFunc(r.Etcd, func(a, b EtcdRecords) int { return strings.Compare(b.Cluster, a.Cluster) })

	if r.Rollout == nil && len(r.Etcd)+len(r.Troubles) == 0 {
		if len(r.Errors) > 0 {
			return Records{}, r.Errors[0]
		}
		return Records{}, fmt.Errorf("%s: %w; check the store's name", from.Place, ErrEmpty)
	}

	if from.ClockAhead != nil {
		r.Records.ClockAhead = from.ClockAhead()
	}
	var contents storecheck.Result
	var checking sync.WaitGroup
	checking.Go(func() { contents = (&storecheck.Auditor{Store: r.Publish, ListOnly: true}).Check(ctx) })
	reading.Go(func() { r.readCharts(ctx) })
	for _, id := range r.serverIDs(now.Add(r.Records.ClockAhead)) {
		reading.Go(func() { r.readServer(ctx, id) })
	}
	reading.Wait()
	r.readCloud(ctx, now)
	r.readLogs(ctx, r.Summarise(now))
	checking.Wait()
	r.Contents = contents
	return r.Records, nil
}

// keep runs change under the lock, and notes err unless it only says that something is absent.
func (r *reader) keep(err error, change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
	if err != nil && !errors.Is(err, store.ErrAbsent) {
		r.Errors = append(r.Errors, err)
	}
}

func (r *reader) readRollout(ctx context.Context) {
	state, err := rollouts.Read(ctx, r.Publish)
	if errors.Is(err, rollouts.ErrEmpty) {
		return
	}
	r.keep(err, func() {
		r.Partial = r.Partial || err != nil || state.Damaged != nil
		if err == nil {
			r.Rollout = &state
		}
	})
}

func (r *reader) readEtcd(ctx context.Context, cluster string) {
	operator := &admin.Operator{Store: r.Store, Cluster: cluster, Logger: slog.New(slog.DiscardHandler)}
	state, err := operator.Inspect(ctx)
	if state.Unknown != nil {
		state.Unknown = fmt.Errorf("%s: %w", storekey.Lineage(cluster), state.Unknown)
	}
	if unread := cmp.Or(state.Unknown, err); unread != nil {
		r.keep(unread, func() { r.Partial = true })
	}
	if err != nil || state.Record == nil && state.Newest == nil {
		return
	}

	e := EtcdRecords{Cluster: cluster, StoreState: state}
	if state.Newest != nil {
		e.Reach = new(operator.Reach(ctx, *state.Newest))
	}
	var drill status.EtcdDrill
	err = r.decode(ctx, storekey.Drill(cluster), &drill)
	if err == nil && !drill.At.IsZero() {
		e.Drill = &drill
	}
	r.keep(err, func() { r.Etcd = append(r.Etcd, e) })
}

// serverIDs returns the instances that the roll-out record or a lineage names, or that have reported recently.
func (r *reader) serverIDs(now time.Time) []string {
	ids := r.newcomers(now)
	if r.Rollout != nil {
		ids = slices.AppendSeq(ids, maps.Keys(r.Rollout.Record.Servers))
	}
	for _, e := range r.Etcd {
		ids = append(ids, e.members()...)
	}
	return slices.Compact(slices.Sorted(slices.Values(ids)))
}

// members returns the instances of the lineage's members.
func (e EtcdRecords) members() []string {
	ids := []string{}
	if e.Record != nil {
		for _, m := range e.Record.Members {
			ids = append(ids, cmp.Or(m.Instance, m.Name))
		}
	}
	return ids
}

// listBulletins lists the servers' bulletins. now is when Read began.
func (r *reader) listBulletins(ctx context.Context, now time.Time) {
	blobs, err := r.Store.Blobs(ctx, storekey.Bulletins)
	r.keep(err, func() {
		r.Listed, r.unlisted = now, err != nil
		for _, b := range blobs {
			r.bulletins[strings.TrimSuffix(path.Base(b.Key), ".json")] = b
		}
	})
}

// newcomers returns the instances with the newest bulletins that are recent. A successor that waits is in no record yet.
func (r *reader) newcomers(now time.Time) []string {
	ids := slices.DeleteFunc(slices.Sorted(maps.Keys(r.bulletins)), func(id string) bool {
		return now.Sub(r.bulletins[id].Modified) > silentAfter
	})
	slices.SortStableFunc(ids, func(a, b string) int { return r.bulletins[b].Modified.Compare(r.bulletins[a].Modified) })
	return ids[:min(len(ids), maxNewcomers)]
}

func (r *reader) readServer(ctx context.Context, id string) {
	posted := Posted{Instance: id}
	var err error
	if blob, there := r.bulletins[id]; there {
		posted, err = r.readBulletin(ctx, id, blob)
	}
	posted.Unread = err != nil || r.unlisted
	r.keep(err, func() { r.Servers[id] = posted })
}

// readTroubles reads the newest troubles of today and yesterday that have not been withdrawn.
func (r *reader) readTroubles(ctx context.Context, now time.Time) {
	newest := map[string]store.Blob{}
	for _, day := range []time.Time{now.Add(-24 * time.Hour), now} {
		blobs, err := r.Store.Blobs(ctx, bulletin.TroublePrefix(day))
		r.keep(err, func() {})
		for _, b := range blobs {
			if id, _ := bulletin.ParseTroubleKey(b.Key); !b.Modified.Before(newest[id].Modified) {
				newest[id] = b
			}
		}
	}

	open := slices.DeleteFunc(slices.Collect(maps.Values(newest)), func(b store.Blob) bool {
		_, recovered := bulletin.ParseTroubleKey(b.Key)
		return recovered
	})
	slices.SortFunc(open, func(a, b store.Blob) int {
		return cmp.Or(b.Modified.Compare(a.Modified), strings.Compare(a.Key, b.Key))
	})

	read := make([]Posted, min(len(open), maxTroubles))
	var reading sync.WaitGroup
	for i := range read {
		reading.Go(func() {
			id, _ := bulletin.ParseTroubleKey(open[i].Key)
			posted, err := r.readBulletin(ctx, id, open[i])
			if errors.Is(err, errMalformed) { // any minion can write one, which must not change the verdict
				err = nil
			}
			r.keep(err, func() { read[i] = posted })
		})
	}
	reading.Wait()
	r.keep(nil, func() {
		r.More = len(open) - len(read)
		r.Troubles = slices.DeleteFunc(read, func(p Posted) bool { return p.Status == nil })
	})
}

func (r *reader) readBulletin(ctx context.Context, instance string, blob store.Blob) (Posted, error) {
	posted := Posted{Instance: instance, At: blob.Modified}
	if err := r.decode(ctx, blob.Key, &posted.Bulletin); err != nil {
		return Posted{Instance: instance}, err
	}
	if posted.Version != bulletin.Version || posted.Status == nil {
		return Posted{Instance: instance}, fmt.Errorf("%s: %w", blob.Key, errMalformed)
	}
	return posted, nil
}

// decode reads a small JSON object.
func (r *reader) decode(ctx context.Context, key string, into any) error {
	body, err := r.Store.Open(ctx, key, 0, 0)
	if err != nil {
		return err
	}
	defer body.Close()

	data, err := io.ReadAll(io.LimitReader(body, maxBulletin))
	if err == nil && json.Unmarshal(data, into) != nil {
		err = errMalformed
	}
	if err != nil {
		return fmt.Errorf("%s: %w", key, err)
	}
	return nil
}

// readCloud asks EC2 about the servers and the nodes in trouble. If an instance is absent, it also reads what explains that.
func (r *reader) readCloud(ctx context.Context, now time.Time) {
	first := r.Summarise(now)
	ids := slices.Collect(maps.Keys(r.Servers))
	for _, t := range r.Troubles {
		ids = append(ids, t.Instance)
	}
	ids = slices.DeleteFunc(append(ids, first.warnedOf()...), func(id string) bool {
		return !instanceID.MatchString(id) // a minion can post under any name
	})
	clients := r.queryEC2(ctx, slices.Compact(slices.Sorted(slices.Values(ids))))

	absent := r.Summarise(now).Absent
	ctx, cancel := context.WithTimeout(ctx, cloudTimeout)
	defer cancel()
	var reading sync.WaitGroup
	if clients != nil && r.Cloud.Groups && first.Cluster != "" {
		reading.Go(func() { r.unasked(r.queryRefreshes(ctx, clients, first.Cluster)) })
	}
	if len(absent) > 0 {
		reading.Go(func() { r.readHealth(ctx) })
		reading.Go(func() { r.readClosure(ctx) })
	}
	if len(absent) > 0 && clients != nil {
		r.investigate(ctx, clients, first.Cluster, absent)
	}
	reading.Wait()
}

func (r *reader) readHealth(ctx context.Context) {
	cfg, err := access.PublishedConfig(ctx, r.Store)
	if errors.Is(err, store.ErrDenied) { // a viewer has it from the masters' reports
		return
	}
	if err != nil {
		r.unasked(fmt.Errorf("health.mode is unknown: %w", err))
		return
	}
	r.keep(nil, func() { r.Health, r.NodeName = &cfg.Health, cfg.Node.Name })
}
