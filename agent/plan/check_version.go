package plan

import (
	"cmp"
	_ "embed"
	"path"
	"slices"
	"strings"

	"rekindle/agent/config"
)

// checkVersion finds settings that the node's Kubernetes version does not support. A flag that works in one minor may keep the next from
// starting.
func checkVersion(d *Data) (errs []error) {
	minor := d.Kubernetes.Minor
	for component, settings := range components(&d.Config) {
		for name, value := range settings.ExtraArgs {
			for _, removed := range removedFlags {
				if value != nil && removed.component == component && removed.flag == name && minor >= removed.minor {
					errs = append(errs, problem(component+" extraArgs."+name, "Kubernetes 1.%d does not have this flag and would not start: %s",
						minor, removed.remedy))
				}
			}
		}
	}
	for field, since := range newFields {
		if _, set := d.Config.Kubelet.Config[field]; set && minor < since {
			errs = append(errs, problem("kubelet.config."+field, "requires Kubernetes 1.%d or later, but this node runs 1.%d: remove it",
				since, minor))
		}
	}
	slices.SortFunc(errs, func(a, b error) int { return cmp.Compare(a.Error(), b.Error()) })
	return errs
}

// components returns the operator's settings for each Kubernetes binary.
func components(c *config.Config) map[string]config.Component {
	k := c.Kubernetes
	return map[string]config.Component{
		"kubelet": {ExtraArgs: c.Kubelet.ExtraArgs}, "kube-apiserver": k.APIServer, "kube-controller-manager": k.ControllerManager,
		"kube-scheduler": k.Scheduler, "kube-proxy": k.Proxy,
	}
}

type removedFlag struct {
	component, flag string
	minor           int // the first minor without the flag
	remedy          string
}

// removedFlags are flags that are still found in old configurations. Between 1.34 and 1.38 only pod-infra-container-image
// was removed, according to internal/flaggen's lists for the two versions.
var removedFlags = []removedFlag{
	{"kubelet", "pod-infra-container-image", 35, "remove it, containerd.sandboxImage pins the image"}, // kubernetes#133779
	{"kubelet", "cloud-config", 34, "remove it, the cloud controller reads its own"},                  // kubernetes#130161
	{"kubelet", "container-runtime", 27, "remove it, remote is the only runtime"},
	{"kubelet", "network-plugin", 24, "remove it, containerd loads CNI plugins"},
	{"kubelet", "cni-bin-dir", 24, "remove it, containerd loads CNI plugins"},
	{"kubelet", "cni-conf-dir", 24, "remove it, containerd loads CNI plugins"},
	{"kubelet", "keep-terminated-pod-volumes", 31, "remove it"},
	{"kube-apiserver", "cloud-provider", 33, "remove it, the cloud controller is a component of its own"},
	{"kube-apiserver", "cloud-config", 33, "remove it, the cloud controller reads its own"},
	{"kube-apiserver", "insecure-port", 24, "remove it"},
	{"kube-apiserver", "service-account-api-audiences", 25, "use api-audiences"},
	{"kube-controller-manager", "pod-eviction-timeout", 27, "remove it, taint-based eviction replaces it"},
	{"kube-controller-manager", "enable-taint-manager", 27, "remove it, it is always on"},
	{"kube-controller-manager", "horizontal-pod-autoscaler-downscale-delay", 31, "use horizontal-pod-autoscaler-downscale-stabilization"},
	{"kube-scheduler", "policy-config-file", 23, "use a KubeSchedulerConfiguration with config"},
}

// newFlags maps a minor to the flags that it introduced, from 1.38 on.
var newFlags = map[int][]string{38: {
	"concurrent-eviction-request-syncs", "concurrent-imperative-eviction-responder-syncs", "disable-pod-subresources",
	"enable-endpoint-load-metrics", "leader-elect-recovery-deadline", "service-serving-signer-cert", "service-serving-signer-key",
	"service-serving-trust-bundle", "storage-compression-config", "watch-cache-max-events",
}}

// newFields maps KubeletConfiguration fields to the minor that introduced them. An older kubelet ignores them and only logs a warning.
// (Source: a comparison of k8s.io/kubelet v0.34 to v0.37.)
var newFields = map[string]int{"memoryReservationPolicy": 36, "tlsCurvePreferences": 36, "defaultPodSysctls": 37}

// flagNames are the flags of all components in the oldest and the newest supported minor, in one list. A "*" stands for a part of a
// name. See internal/flaggen.
//
//go:embed flags.txt
var flagNames string

// knownFlags returns the lines of flagNames.
func knownFlags() []string { return strings.Fields(flagNames) }

// warnUnknownFlags warns of extra arguments that no component knows: a misspelt flag keeps its component from starting. It
// is only a warning, because the operator may use a custom image.
func (m *maker) warnUnknownFlags() {
	known := knownFlags()
	for component, settings := range components(m.config) {
		for _, name := range keys(settings.ExtraArgs) {
			for since, names := range newFlags {
				if settings.ExtraArgs[name] != nil && m.data.Kubernetes.Minor < since && slices.Contains(names, name) {
					m.warn("%s extraArgs.%s: this flag came with Kubernetes 1.%d", component, name, since)
				}
			}
			if settings.ExtraArgs[name] == nil || slices.ContainsFunc(known, func(k string) bool { ok, _ := path.Match(k, name); return ok }) {
				continue
			}
			if slices.ContainsFunc(removedFlags, func(r removedFlag) bool { return r.flag == name }) {
				continue // checkVersion gives a better message
			}
			hint := ""
			if near := closestName(name, known); near != "" {
				hint = ", did you mean " + near + "?"
			}
			m.warn("%s extraArgs.%s: no component of Kubernetes 1.%d to 1.%d has this flag%s", component, name, config.OldestMinor, config.NewestMinor, hint)
		}
	}
}

// closestName returns the known name with the smallest edit distance, or "" if none is close.
func closestName(name string, known []string) string {
	best, least := "", max(1, len(name)/5)+1
	for _, k := range known {
		if len(name)-len(k) >= least || len(k)-len(name) >= least {
			continue
		}
		if d := config.EditDistance(name, k); d < least {
			best, least = k, d
		}
	}
	return best
}
