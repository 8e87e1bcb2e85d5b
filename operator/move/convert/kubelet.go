package convert

import (
	"encoding/json"
	"slices"
	"strings"

	kubeletconfig "k8s.io/kubelet/config/v1beta1"
	strict "sigs.k8s.io/json"
)

// managedKubeletFields are those of KubeletConfiguration that the agent sets, or that depend on the operating system.
var managedKubeletFields = usual{
	"authentication.anonymous.enabled": "false", "authentication.webhook.enabled": "true", "authentication.webhook.cacheTTL": "0s 2m0s",
	"authentication.x509.clientCAFile": authority, "authorization.mode": "Webhook", "authorization.webhook.cacheAuthorizedTTL": "0s 5m0s",
	"authorization.webhook.cacheUnauthorizedTTL": "0s 30s", "cgroupDriver": "systemd", "cgroupRoot": "/", "containerRuntimeEndpoint": runtimes,
	"healthzBindAddress": "127.0.0.1", "healthzPort": "10248", "kubeletCgroups": "", "logging.flushFrequency": "0 5s", "logging.format": "text",
	"logging.verbosity": "0 2", "logging.options.json.infoBufferSize": "0", "logging.options.text.infoBufferSize": "0",
	"protectKernelDefaults": "true", "providerID": ownToNode, "resolvConf": resolvers, "rotateCertificates": "true", "serverTLSBootstrap": "true",
	"staticPodPath": "/etc/kubernetes/manifests", "systemCgroups": "", "tlsCertFile": "", "tlsPrivateKeyFile": "", "volumePluginDir": flexVolumes,
}

// zeroIsOff are the durations whose default here is not zero. In the others the kubelet replaces zero with its default.
var zeroIsOff = []string{"shutdownGracePeriod", "shutdownGracePeriodCriticalPods"}

// managedKubelet claims the managedKubeletFields.
func (c *converter) managedKubelet(section place, spec *field) {
	c.usable(spec.get("containerRuntimeEndpoint")) // kubeadm writes an empty one
	c.skipUsual(spec, managedKubeletFields, "new nodes have another value: if you need this one, set it in "+
		section.at("kubelet.config").String()+", and bring its files")
}

// kubeletField converts a field of KubeletConfiguration, and reports whether that has such a field with this type.
func (c *converter) kubeletField(section place, f *field, name string, value any) bool {
	switch {
	case f.isTouched(), !c.usable(f):
	case slices.Contains(zeroIsOff, name) && slices.Equal(section, masters):
		c.person(f, "the agent stops a master's pods itself, after it has saved etcd: leave it out")
	case slices.Contains(zeroIsOff, name) && section == nil:
		c.set(f, minions.at("kubelet.config").key(name), value)
	case value == "0s" && !slices.Contains(zeroIsOff, name):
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
	c.managedKubelet(section, spec)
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
			pairs[gate.key] = strings.EqualFold(gate.flagValue(), "true")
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
