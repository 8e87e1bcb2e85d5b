package convert

import (
	"encoding/json"
	"slices"
	"strings"

	kubeletconfig "k8s.io/kubelet/config/v1beta1"
	strict "sigs.k8s.io/json"
)

// managedKubeletFields are those of KubeletConfiguration that the agent sets, or that depend on the operating system.
var managedKubeletFields = []string{
	"apiVersion", "kind", "authentication", "authorization", "cgroupDriver", "cgroupRoot", "containerRuntimeEndpoint", "healthzBindAddress",
	"healthzPort", "kubeletCgroups", "logging", "protectKernelDefaults", "providerID", "resolvConf", "rotateCertificates", "serverTLSBootstrap",
	"staticPodPath", "systemCgroups", "tlsCertFile", "tlsPrivateKeyFile", "volumePluginDir",
}

// kubeletField converts a field of KubeletConfiguration, and reports whether that has such a field with this type.
func (c *converter) kubeletField(section place, f *field, name string, value any) bool {
	switch {
	case slices.Contains(managedKubeletFields, name):
		c.skip(f, byAgent)
	case !c.usable(f):
	case value == "0s":
		c.skip(f, "it stands for the default")
	case name == "clusterDNS":
		c.setList(f, at("kubernetes.clusterDNS"))
	case name == "clusterDomain":
		c.setText(f, at("kubernetes.clusterDomain"))
	case !fitsKubelet(name, value):
		return false
	default:
		c.set(f, section.at("kubelet.config").key(name), value)
	}
	return true
}

func fitsKubelet(name string, value any) bool {
	data, err := json.Marshal(map[string]any{name: value})
	if err != nil {
		return false
	}
	unknown, err := strict.UnmarshalStrict(data, new(kubeletconfig.KubeletConfiguration))
	return err == nil && len(unknown) == 0
}

// kopsKubelet converts a KubeletConfigSpec. Most of its fields have the names of KubeletConfiguration's, and the others are flags.
func (c *converter) kopsKubelet(section place, spec *field) {
	for _, f := range spec.entries() {
		if !c.kubeletField(section, f, f.key, kopsKubeletValue(f)) {
			c.kopsFlag(kubelet(section), f)
		}
	}
	c.usable(spec)
}

// kopsKubeletValue converts what kOps writes in the syntax of a flag.
func kopsKubeletValue(f *field) any {
	pairs := map[string]any{}
	switch f.key {
	case "evictionHard", "evictionSoft", "evictionSoftGracePeriod", "evictionMinimumReclaim":
		for _, pair := range f.commaList() {
			signal, amount, _ := strings.Cut(strings.Replace(pair, "<", "=", 1), "=")
			pairs[signal] = amount
		}
	case "featureGates":
		for _, gate := range f.entries() {
			pairs[gate.key] = strings.EqualFold(gate.String(), "true")
		}
	case "kubeReserved", "systemReserved":
		for _, resource := range f.entries() {
			pairs[resource.key] = resource.String()
		}
	case "enforceNodeAllocatable":
		return f.commaList()
	default:
		return f.value()
	}
	return pairs
}
