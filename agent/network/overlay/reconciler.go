//go:build linux

package overlay

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"rekindle/agent/host"
	"rekindle/agent/network/podnet"
	"rekindle/agent/node/peer"
	"rekindle/agent/status"
	"rekindle/internal/latest"
	"rekindle/internal/sleep"
)

// RecordPath holds the overlay's state across agent restarts and reboots.
const RecordPath = "/var/lib/rekindle/overlay.json"

const (
	reconcilePause = time.Second // minimum time between reconciles, because every join in a join storm changes something
	adoptPeriod    = time.Hour   // how long unknown kernel entries stay if RecordPath was lost
)

// dataplane is the kernel's part of the overlay.
type dataplane interface {
	Apply(want State, adopt bool) (changed int, err error)
	Remove() error
	Close()
}

// Settings are what a Reconciler takes from the configuration and the facts.
type Settings struct {
	Cluster   string
	Instance  string
	Addresses []netip.Addr // the node's own
	Gossip    bool         // all nodes take part in gossip

	GossipPort, JoinPort int // which pods must not reach
}

// Reconciler maintains this node's end of the overlay. It programs routes to remote pods that the VPC does not route, and publishes this
// node's pod networks.
type Reconciler struct {
	Settings
	Host     *host.Host
	Recorder *status.Recorder
	Logger   *slog.Logger

	Pods    *latest.Value[podnet.Pods]   // the node's own
	Others  *latest.Value[[]peer.Status] // all nodes, including this one
	Granted func() []Node                // as the function Granted returns them; they change before Others
	Claim   *latest.Value[peer.Claim]    // the pod networks that this node advertises

	open    func() (dataplane, error) // nil for a node rooted in a directory, which shares the machine's network
	kernel  dataplane                 // nil: not open yet
	install func(podnet.Guard) error  // nil where open is

	record  Record
	adopt   time.Time // until then nothing in the kernel is removed
	refused []string  // as last logged

	grantedSince time.Time // zero while claims count
}

// Run maintains the overlay until ctx ends. It leaves the kernel's state in place.
func (r *Reconciler) Run(ctx context.Context) {
	if !r.Host.Simulated() {
		r.open = func() (dataplane, error) { return Open() }
		r.install = podnet.Guard.Install
	}
	r.load(time.Now())
	for {
		pods, podsChanged, _ := r.Pods.Get()
		all, peersChanged, _ := r.Others.Get() // republished every few seconds, which repairs drift in the kernel's tables
		err := r.reconcile(ctx, pods, all, time.Now())
		if ctx.Err() == nil {
			r.Recorder.OverlayOff(err)
		}
		if sleep.For(ctx, reconcilePause) != nil {
			break
		}
		select {
		case <-ctx.Done():
		case <-podsChanged:
		case <-peersChanged:
		}
	}
	if r.kernel != nil {
		r.kernel.Close()
	}
}

// load reads the last run's record. Without a record, the kernel's entries stay for a while, because they may be the only state left.
func (r *Reconciler) load(now time.Time) {
	data, err := r.Host.Read(RecordPath)
	if err == nil {
		r.record, err = ParseRecord(data, r.Cluster, now)
	}
	if err != nil {
		r.adopt = now.Add(adoptPeriod)
		if !errors.Is(err, fs.ErrNotExist) {
			r.Logger.Warn("ignoring the saved pod networks; they will be learned again from gossip", "path", RecordPath, "error", err)
		}
	}
	r.record.Cluster = r.Cluster
	if r.record.Self.Instance != r.Instance { // the disk came from another instance
		r.record.Self = Node{}
	}
}

// reconcile updates the record and the kernel from this node's pod networks and its peers.
func (r *Reconciler) reconcile(ctx context.Context, pods podnet.Pods, all []peer.Status, now time.Time) error {
	r.updateSelf(pods, now)
	if granted := r.Granted(); granted != nil {
		r.record.Others = r.follow(granted, now)
	} else {
		r.record.Others, r.grantedSince = Learn(r.record.Others, r.Instance, all, now), time.Time{}
	}
	r.save(ctx)
	return errors.Join(r.protect(pods.Mode, all, now), r.route(pods, now))
}

// route makes the kernel's entries match the record.
func (r *Reconciler) route(pods podnet.Pods, now time.Time) error {
	if pods.Mode == "overlay" && !r.Gossip {
		return errors.New("pods of other nodes are out of reach: network.mode overlay needs gossip on every node: " +
			"set discovery.mode to auto or gossip, and discovery.gossip.members to all")
	}
	if r.open == nil {
		return nil
	}
	if r.kernel == nil {
		kernel, err := r.open()
		if err != nil {
			return err
		}
		r.kernel = kernel
	}
	if pods.Mode == "none" { // another network takes over, and the overlay's routes would be in its way
		return r.kernel.Remove()
	}
	want := Want(r.record.Self, r.record.Others)
	r.logRefused(want)
	changed, err := r.kernel.Apply(want, now.Before(r.adopt))
	if changed > 0 {
		r.Logger.Info("overlay", "changes", changed, "nodes", len(want.Forwards), "routes", len(want.Routes))
	}
	return err
}

// updateSelf records and publishes this node's pod networks and when they were assigned. While they are unknown it keeps the last run's,
// because pods are already running and the API server may be down.
func (r *Reconciler) updateSelf(pods podnet.Pods, now time.Time) {
	was := r.record.Self
	self := Node{Instance: r.Instance, Addresses: r.Addresses, Pods: pods.Networks, Routed: pods.Mode == "vpc"}
	switch {
	case pods.Mode == "", pods.Mode != "none" && len(pods.Networks) == 0 && was.Routed == self.Routed:
		self.Pods, self.Since, self.Routed = was.Pods, was.Since, was.Routed
	case len(pods.Networks) == 0:
	case slices.Equal(was.Pods, self.Pods) && was.Routed == self.Routed:
		self.Since = was.Since
	default:
		self.Since = now.UTC().Truncate(time.Second)
	}
	r.record.Self = self
	if published, _, _ := r.Claim.Get(); !slices.Equal(published.Pods, self.Pods) || !published.Since.Equal(self.Since) || published.Routed != self.Routed {
		r.Claim.Set(peer.Claim{Pods: self.Pods, Since: self.Since, Routed: self.Routed}, nil)
	}
}

// save writes the record for the next run.
func (r *Reconciler) save(ctx context.Context) {
	data, err := r.record.Encode()
	if err == nil {
		_, err = r.Host.Write(ctx, host.File{Path: RecordPath, Mode: 0o600, Content: data})
	}
	if err != nil && ctx.Err() == nil {
		r.Logger.Warn("cannot save pod networks for the next run", "path", RecordPath, "error", err)
	}
}

// logRefused logs once why each refused network has no route.
func (r *Reconciler) logRefused(want State) {
	for _, why := range want.Refused {
		if !slices.Contains(r.refused, why) {
			r.Logger.Info("no route to a pod network", "reason", why)
		}
	}
	r.refused = want.Refused
}
