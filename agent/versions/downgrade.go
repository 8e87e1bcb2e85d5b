package versions

import (
	"context"
	"fmt"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/store"
)

// MinCompatibility is the flag that names the oldest minor version for which an API server stores its objects.
const MinCompatibility = "min-compatibility-version"

// ReadableAfter returns what ReadableFrom becomes once an API server starts with a version and with that flag, which may be "". An API
// server stores what the minor version before it can read (Kubernetes' deprecation policy, rule 4b). ReadableFrom stays 0 until the
// first upgrade, because nothing says which versions have written the data before.
func (r Record) ReadableAfter(kubernetes, minCompatibility string) int {
	if r.ReadableFrom == 0 && r.MinorsBehind(kubernetes) >= 0 {
		return 0
	}
	return max(r.ReadableFrom, config.MinorOf(kubernetes)-1, config.MinorOf(minCompatibility))
}

// RecordReadable records ReadableAfter. A master calls it before that API server starts.
func RecordReadable(ctx context.Context, records store.Records, kubernetes, minCompatibility string) error {
	return change(ctx, records, func(r *Record) bool {
		was := r.ReadableFrom
		r.ReadableFrom = r.ReadableAfter(kubernetes, minCompatibility)
		return r.ReadableFrom != was
	})
}

// Downgrades reports whether a master with this version would be the first to go back, and keep the later version's data.
func (r Record) Downgrades(kubernetes string) bool {
	return r.MinorsBehind(kubernetes) > 0 && !r.MayReturnTo(kubernetes)
}

// CanRead reports whether a version is one minor behind the masters, and can read the cluster's data.
func (r Record) CanRead(kubernetes string) bool {
	return r.MinorsBehind(kubernetes) == 1 && r.ReadableFrom > 0 && config.MinorOf(kubernetes) >= r.ReadableFrom
}

// AreAheadOf reports whether all masters run a publication that keeps the other nodes on this minor version. A master that fails with
// that version then has a publication to return to.
func (r Record) AreAheadOf(kubernetes string) bool {
	for _, nodes := range r.versions(ofNodes) {
		if minor(nodes) != minor(kubernetes) {
			return false
		}
	}
	return true
}

// ofNodes returns the version that a master's publication gives to the other nodes.
func ofNodes(s Server) string {
	return config.Kubernetes{Version: s.Kubernetes, NodeVersion: s.NodeVersion}.OnNodes().Version
}

// checkAPIServer is CheckServer with the two ways back: together with the data, or in a turn while the masters are ahead.
func (r Record) checkAPIServer(wanted string, running []string, inTurn bool) error {
	if r.MayReturnTo(wanted) {
		return nil
	}
	if r.MinorsBehind(wanted) != 1 || r.storeDown {
		return Kubernetes.CheckServer(wanted, running)
	}

	runs := r.KubernetesVersion()
	refuse := func(why string) error {
		return fmt.Errorf("%s %s: the cluster runs %s, and its masters %w %s", Kubernetes.Setting, wanted, runs, ErrDowngrade, why)
	}
	withData := fmt.Sprintf(": set %s again, or roll the data back too (docs/guides/upgrade-kubernetes.md)", minor(runs))
	switch {
	case r.ReadableFrom == 0:
		return refuse("with the data: the store records no upgrade from " + minor(wanted) + withData)
	case !r.CanRead(wanted):
		return refuse(fmt.Sprintf("with the data, which needs 1.%d or later", r.ReadableFrom) + withData)
	case !r.AreAheadOf(wanted):
		return refuse(fmt.Sprintf("until the other nodes run %s: publish `version: %s, nodeVersion: %s` first, and wait for the roll-out",
			minor(wanted), runs, wanted))
	case !inTurn:
		return refuse("by a boot or a resync: a running master must go first, so run `rekindle rollout undo`, and replace no master meanwhile")
	}
	return nil
}

// BeginDowngrade records a master's earlier version before it starts. From then on no booting node takes a later kubelet, and the other
// masters may follow as in an unfinished upgrade. If the master returns to the later version, RecordRunning closes the way again.
func BeginDowngrade(ctx context.Context, records store.Records, instance, kubernetes string) error {
	var refused error
	err := change(ctx, records, func(r *Record) bool {
		refused = r.checkAPIServer(kubernetes, r.versions(ofKubernetes), true)
		own := r.Servers[instance]
		own.Kubernetes, own.Seen = kubernetes, time.Now().UTC().Truncate(time.Second)
		r.Servers[instance] = own
		return refused == nil
	})
	if err != nil {
		return fmt.Errorf("recording Kubernetes %s in the store: %w: let masters write discovery/running.json", kubernetes, err)
	}
	return refused
}
