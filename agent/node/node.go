package node

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/apply"
	"rekindle/agent/assets"
	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/agent/host"
	"rekindle/agent/node/peer"
	"rekindle/agent/plan"
	"rekindle/agent/status"
	"rekindle/agent/status/metrics"
	"rekindle/agent/store"
	"rekindle/agent/versions"
	"rekindle/internal/egress"
	"rekindle/internal/latest"
	"rekindle/roles"
)

// Paths that several parts of the agent use.
const (
	ConfigDir   = "/etc/rekindle"           // *.yaml: the image's layer of the configuration
	StateDir    = "/var/lib/rekindle"       // the agent's own
	CacheDir    = "/var/lib/rekindle/cache" // verified objects
	ClusterFile = "cluster.yaml"            // the cluster-wide configuration: an object of the store like any other
)

// Base is what nearly every component needs: the machine, the status, and the state of the node. The agent hands out other signals.
// No field may lead to a Node, or the linker keeps every method of the AWS clients (docs/decisions/005).
type Base struct {
	Version  string
	Units    apply.Units
	Logger   *slog.Logger
	Once     bool // the agent exits after the first boot attempt
	Host     *host.Host
	Recorder *status.Recorder // nil in read-only commands
	Metrics  *metrics.Metrics

	OwnNode *latest.Value[*corev1.Node]  // as last seen on the API server; nil if there is none
	Others  *latest.Value[[]peer.Status] // all nodes, this one among them, without unconfirmed claims
	Applied *latest.Value[*plan.Plan]    // the last plan whose files are in place; set again at every resync

	api apiProbe

	Aside  *latest.Value[bool] // this master has stepped aside
	Ending atomic.Bool         // the instance is about to shut down, so other nodes should send it no new work

	Wake       chan struct{} // triggers a resync from inside the agent
	Background sync.WaitGroup
	Spawn      func(loop func(ctx context.Context)) // runs loop until the agent stops; a service owns its goroutines instead
}

// New returns the shared state for the machine at root.
func New(root, version string, units apply.Units, logger *slog.Logger, once bool) *Base {
	return &Base{Version: version, Units: units, Logger: logger, Once: once, Host: host.New(root), Wake: make(chan struct{}, 1),
		OwnNode: latest.New[*corev1.Node](), Others: latest.New[[]peer.Status](), Applied: latest.New[*plan.Plan](), Aside: latest.New[bool]()}
}

// Node holds one apply's inputs and results. Each apply works on a copy, so a background loop's Node never changes.
type Node struct {
	*Inputs
	Want   *plan.Plan
	Report apply.Report
	Runs   versions.Server    // the versions to report to other nodes once the plan is applied
	Live   *versions.Networks // the cluster's networks; set if this node has an API server

	Version  string   // the Kubernetes version in the plan
	Services []string // its networks for Services

	Downgrades  bool  // the plan takes the first master back to an earlier minor version
	RunsUnknown error // why the plan was made without the record of what the cluster runs
}

// Inputs are what a plan is made from, and the means to apply it. All but the facts are read once per publication.
type Inputs struct {
	Config         config.Config
	Facts          facts.Facts
	Role           roles.Role
	Clients        *aws.Clients
	StoreRoute     egress.Route // that of the image and user-data
	Objects        *assets.Store
	Records        store.Store
	Engine         *apply.Engine
	NetworkUnknown error  // why the pod network's owner could not be read from the store
	StatePath      string // StateDir, as a path of the host
	*Observer
}

// Copy returns a node that can take new facts and another plan while others still read n.
func (n *Node) Copy() *Node {
	copied, inputs := *n, *n.Inputs
	copied.Inputs = &inputs
	return &copied
}

// Plan makes the node's plan from a configuration and the current facts.
func (n *Node) Plan(cfg config.Config) (*plan.Plan, error) {
	return plan.Make(plan.Input{Config: cfg, Role: n.Role, Facts: n.Facts, Manifest: n.digests()})
}

// ShutsDown reports whether the machine is shutting down. An agent that merely restarts must not announce that it is leaving.
func (b *Base) ShutsDown(ctx context.Context) bool {
	systemd, ok := b.Units.(interface {
		Stopping(ctx context.Context) (bool, error)
	})
	if !ok {
		return false
	}
	stopping, err := systemd.Stopping(ctx)
	if err != nil {
		b.Logger.Info("cannot determine whether the machine is shutting down", "error", err)
	}
	return stopping
}

// Resync requests a resync without blocking.
func (b *Base) Resync() {
	select {
	case b.Wake <- struct{}{}:
	default: // one is already pending
	}
}

// RetryPause is the interval between retries after a temporary external problem, such as a port in use.
const RetryPause = 5 * time.Second

// Addresses returns the node's IP addresses, as used in its plan.
func (n *Node) Addresses() []netip.Addr {
	all, err := n.Facts.Instance.NodeIPs(n.Config.Node.IPFamily)
	if err != nil {
		return nil // plan.Make rejects an invalid family
	}
	return all
}
