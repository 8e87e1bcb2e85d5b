//go:build linux

package podnet

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"path"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/agent/host"
	"rekindle/agent/plan"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
	"rekindle/internal/latest"
)

const (
	// checkInterval is how often drift is repaired, and so how long pods may run without the firewall after another program flushes it.
	// Each check reads the nftables rules and two paths.
	checkInterval = 10 * time.Second
	// pluginTimeout is how long a CNI plugin that runs as a pod may take to write its configuration. A shorter time reports a missing
	// plugin sooner, but also one whose image is still downloading.
	pluginTimeout = 2 * time.Minute
)

// Reconciler sets up and maintains a node's pod network.
type Reconciler struct {
	Host     *host.Host
	Node     string // the node's name
	Recorder *status.Recorder
	Logger   *slog.Logger

	Network *latest.Value[*plan.Network] // what the plan wants
	Own     *latest.Value[*corev1.Node]  // the node's Node
	Applied *latest.Value[*plan.Plan]    // nil until the first boot has started its units; preloaded images may be missing until then
	Pods    *latest.Value[Pods]          // the resulting networks
	// Configured returns the capacity by this node's configuration.
	Configured func() config.PodCapacity

	since      time.Time // when Run started
	early      bool      // nothing has been applied yet
	unassigned time.Time // since when the Node has waited for its part of the overlay
	published  Pods
	// protect installs the firewall. It does nothing on a node rooted in a directory, which shares the machine's network.
	protect func(Firewall) error
}

// Run maintains the network and repairs drift until ctx ends. It leaves the network in place.
func (r *Reconciler) Run(ctx context.Context) {
	r.since = time.Now()
	if r.protect = Firewall.Protect; r.Host.Simulated() {
		r.protect = func(Firewall) error { return nil }
	}
	for {
		want, planned, _ := r.Network.Get()
		self, changed, _ := r.Own.Get()
		applied, booted, _ := r.Applied.Get()
		r.early = applied == nil
		if want != nil {
			pods, err := r.reconcile(ctx, want, self)
			if ctx.Err() == nil {
				r.publish(want, self, pods, err)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-planned:
		case <-changed:
		case <-booted:
		case <-time.After(checkInterval):
		}
	}
}

// reconcile makes the network match want, and returns this node's pod networks.
func (r *Reconciler) reconcile(ctx context.Context, want *plan.Network, self *corev1.Node) ([]netip.Prefix, error) {
	if want.Mode == facts.ModeNone {
		return nil, errors.Join(r.remove(), r.protectOthers(want))
	}
	was, err := r.readConfig()
	if err != nil {
		return nil, err
	}
	network := Network{Node: r.Node, Pods: want.Pods, MTU: want.MTU}
	if want.Mode == facts.ModeOverlay {
		if network.Pods, err = podCIDRs(self); err != nil {
			return nil, err
		}
		if len(network.Pods) == 0 { // not known yet: after a restart, reuse the previous networks
			network.Pods = slices.DeleteFunc(was.Pods, func(p netip.Prefix) bool {
				return !slices.ContainsFunc(want.Pods, func(all netip.Prefix) bool { return all.Contains(p.Addr()) })
			})
		}
		if len(network.Pods) == 0 {
			return nil, nil // wait for the API server to report them
		}
	}
	config, err := network.Config()
	if err != nil {
		return nil, err
	}
	// Install the firewall first, so that no pod ever runs without it.
	if err := r.protect(Firewall{Pods: network.Pods, Direct: want.Direct, Metadata: want.Metadata}); err != nil {
		return nil, reasons.Fail(reasons.PodNetworkMissing, "use a kernel with nf_tables, nft_chain_nat, nft_masq and nft_reject_inet", err)
	}
	// Once it has a network, the Node becomes Ready and receives pods. A pod whose image is still being imported would try to pull it, and
	// then back off for up to five minutes.
	if r.early && was.Node == "" {
		return network.Pods, nil
	}
	old, _ := r.Host.Read(ConfigPath) // readConfig has dealt with a file that is missing, or another node's
	if config, err = withChained(config, old); err != nil {
		return nil, err
	}
	written, err := r.Host.Write(ctx, host.File{Path: ConfigPath, Mode: 0o600, Content: config})
	if len(written) > 0 {
		r.Logger.Info("pod network", "mode", want.Mode, "pods", network.Pods, "path", ConfigPath)
	}
	return network.Pods, err
}

// protectOthers keeps the pods of another CNI plugin from the metadata service.
func (r *Reconciler) protectOthers(want *plan.Network) error {
	if err := r.protect(Firewall{Metadata: want.Metadata}); err != nil {
		return reasons.Fail(reasons.PodNetworkMissing, "use a kernel with nf_tables and nft_reject_inet, or set network.podMetadata to true",
			fmt.Errorf("pods can reach the metadata service: %w", err))
	}
	return nil
}

// podCIDRs returns the pod networks that Kubernetes assigned to the Node.
func podCIDRs(self *corev1.Node) (pods []netip.Prefix, err error) {
	if self == nil {
		return nil, nil
	}
	for _, text := range self.Spec.PodCIDRs {
		p, err := netip.ParsePrefix(text)
		if err != nil {
			return nil, fmt.Errorf("node %s: spec.podCIDRs: %w", self.Name, err)
		}
		pods = append(pods, p)
	}
	return pods, nil
}

// readConfig returns the CNI configuration that the agent wrote. It removes a file that came from another node's disk, before a pod can get
// one of that node's addresses.
func (r *Reconciler) readConfig() (n Network, err error) {
	data, err := r.Host.Read(ConfigPath)
	if err != nil {
		return n, nil // missing, or unreadable, which Write reports
	}
	n, own := Parse(data)
	switch {
	case !own:
		return n, reasons.Fail(reasons.PodNetworkMissing, "remove the file, or set network.mode to none",
			errors.New(ConfigPath+" was not written by the agent, so it is left unchanged"))
	case n.Node != r.Node:
		return Network{}, r.Host.Remove(ConfigPath)
	}
	return n, nil
}

// remove deletes the agent's CNI configuration so that the cluster's own plugin can take over. It leaves that plugin's files alone.
func (r *Reconciler) remove() error {
	if data, err := r.Host.Read(ConfigPath); err == nil {
		if _, own := Parse(data); own {
			r.Logger.Info("pod network: the cluster brings its own", "removed", ConfigPath)
			return r.Host.Remove(ConfigPath)
		}
	}
	return nil
}

// publish reports the network to the overlay and in the status.
func (r *Reconciler) publish(want *plan.Network, self *corev1.Node, pods []netip.Prefix, err error) {
	mode := want.Mode
	if r.published.Mode != mode || !slices.Equal(r.published.Networks, pods) {
		r.published = Pods{Mode: mode, Networks: pods}
		r.Pods.Set(r.published, nil)
	}
	shown := status.Network{Mode: mode, Config: r.activeConfig()}
	for _, p := range pods {
		shown.Pods = append(shown.Pods, p.String())
	}
	if mode == facts.ModeOverlay {
		capacity := r.capacity(want.Pods, pods)
		shown.Capacity, err = capacity.Nodes(), cmp.Or(err, r.watchAssignment(self, capacity))
	}
	if err == nil {
		err = r.checkActiveConfig(mode, shown.Config)
	}
	r.Recorder.SetNetwork(shown, err)
}

// activeConfig returns the CNI configuration that the container runtime uses: the first by name.
func (r *Reconciler) activeConfig() string {
	dir := path.Dir(ConfigPath)
	names, _ := r.Host.List(dir) // on error, the active configuration is unknown
	for _, name := range names {
		if slices.Contains([]string{".conf", ".conflist", ".json"}, path.Ext(name)) {
			return path.Join(dir, name)
		}
	}
	return ""
}

// checkActiveConfig returns an error if pods do not get the intended network.
func (r *Reconciler) checkActiveConfig(mode, used string) error {
	switch {
	case mode == facts.ModeNone && used == "" && time.Since(r.since) > pluginTimeout:
		return reasons.Fail(reasons.PodNetworkMissing, "install the CNI plugin of the cluster, or set network.mode to vpc or overlay for a network "+
			"of rekindle's own", errors.New("network.mode is none, and no CNI plugin has written its configuration to "+path.Dir(ConfigPath)))
	case mode != facts.ModeNone && used != "" && used != ConfigPath && !r.delegates(used):
		return reasons.Fail(reasons.PodNetworkMissing, "set network.mode to none if that plugin is the cluster's, or remove the file",
			fmt.Errorf("network.mode is %s, but the container runtime uses %s, which comes first", mode, used))
	}
	return nil
}

// delegates reports whether another configuration names the agent's network, as those of Multus and Istio do.
func (r *Reconciler) delegates(file string) bool {
	data, err := r.Host.Read(file)
	return err == nil && (bytes.Contains(data, []byte(`"`+name+`"`)) || bytes.Contains(data, []byte(path.Base(ConfigPath))))
}
