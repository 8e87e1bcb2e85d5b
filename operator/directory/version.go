package directory

import (
	"cmp"
	"path"
	"strings"

	"k8s.io/apimachinery/pkg/util/version"

	"rekindle/agent/plan"
	"rekindle/agent/plan/served"
)

const kubelets = "kubernetes/v*/linux/*/kubelet"

// Version returns the Kubernetes version of the settings. If user-data chooses it, that of the kubelet stands in. It is "" without both.
func (c Content) Version() string {
	return cmp.Or(c.Config("", "").Readable.Kubernetes.Version, c.kubeletVersion())
}

// VersionOf returns the Kubernetes version that the settings give one kind of node, or "".
func (c Content) VersionOf(k Kind) string {
	role, _ := c.Role(k.Role) // a role that cannot be loaded has no API server
	return plan.KubernetesFor(role, c.Config(k.Role, k.Pool).Readable.Kubernetes).Version
}

// kubeletVersion returns the oldest supported version that has a kubelet, because nodes may still run it.
func (c Content) kubeletVersion() string {
	settings := c.Config("", "").Readable.Kubernetes
	var oldest *version.Version
	for name := range c.Digests {
		if is, _ := path.Match(kubelets, name); !is {
			continue
		}
		v, err := version.ParseSemantic(strings.Split(name, "/")[1])
		if err != nil || !settings.Accepts(int(v.Minor())) {
			continue
		}
		if oldest == nil || v.LessThan(oldest) {
			oldest = v
		}
	}

	if oldest == nil {
		return ""
	}
	return oldest.String()
}

// API returns the built-in kinds that the cluster serves.
func (c Content) API() served.API {
	switches := c.Config("", "").Readable.Kubernetes.APIServer.ExtraArgs["runtime-config"]
	return served.By(c.Version(), *cmp.Or(switches, new("")))
}

// IsLaterMinor reports whether both are versions, and next has the higher minor.
func IsLaterMinor(next, was string) bool {
	later, errLater := version.ParseGeneric(next)
	earlier, errEarlier := version.ParseGeneric(was)
	return errLater == nil && errEarlier == nil && later.Minor() > earlier.Minor()
}
