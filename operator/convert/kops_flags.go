package convert

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"rekindle/operator/lint"
)

// kopsFlagNames has the fields whose flag is not their name with hyphens (the tags in pkg/apis/kops/v1alpha2/componentconfig.go).
var kopsFlagNames = map[string]string{
	"apiServerCount":                          "apiserver-count",
	"auditLogMaxBackups":                      "audit-log-maxbackup",
	"authenticationConfigFile":                "authentication-config",
	"cloudProvider":                           "cloud-provider",
	"compactionInterval":                      "etcd-compaction-interval",
	"concurrentHorizontalPodAustoscalerSyncs": "concurrent-horizontal-pod-autoscaler-syncs", //nolint:misspell // as kOps spells it
	"enableContentionProfiling":               "contention-profiling",
	"enableProfiling":                         "profiling",
	"etcdQuorumRead":                          "etcd-quorum-read",
	"experimentalEncryptionProviderConfig":    "experimental-encryption-provider-config",
	"insecureBindAddress":                     "insecure-bind-address",
	"insecurePort":                            "insecure-port",
	"kubeconfigPath":                          "kubeconfig",
	"logFormat":                               "logging-format",
	"logLevel":                                "v",
	"podInfraContainerImage":                  "pod-infra-container-image",
	"registerSchedulable":                     "register-schedulable",
	"requestheaderExtraHeaderPrefixes":        "requestheader-extra-headers-prefix",
	"taints":                                  "register-with-taints",
	"volumePluginDirectory":                   "volume-plugin-dir",
}

// kopsFlag converts a field that kOps turns into a flag.
func (c *converter) kopsFlag(of component, f *field) {
	known := lint.Flags(of.name)
	name := cmp.Or(kopsFlagNames[f.key], f.key)
	if at := slices.IndexFunc(known, func(flag string) bool { return strings.EqualFold(strings.ReplaceAll(flag, "-", ""), f.key) }); at >= 0 {
		name = known[at]
	}

	values := []string{strings.Join(f.texts(), ",")}
	switch {
	case f.isEmpty():
		c.skip(f, "it is empty")
		return
	case name == "oidc-required-claim":
		values = f.texts()
	case f.kind == mapping:
		var pairs []string
		for _, entry := range f.entries() {
			pairs = append(pairs, entry.key+"="+entry.String())
		}
		values = []string{strings.Join(pairs, ",")}
	}
	c.flag(of, f, name, values...)
}

func (c *converter) kopsComponents(spec *field) {
	api := spec.get("kubeAPIServer")
	if more := api.get("additionalServiceAccountIssuers"); more != nil && api.get("serviceAccountIssuer") != nil {
		c.set(api.get("serviceAccountIssuer"), at("kubernetes.serviceAccountIssuers"), append(api.get("serviceAccountIssuer").texts(), more.texts()...))
		c.carry(more, "kubernetes.serviceAccountIssuers")
	}
	for _, plugin := range api.get("appendAdmissionPlugins").items() {
		c.person(plugin, "add it to kubernetes.admissionPlugins, unless that has it")
	}
	if enabled := spec.get("kubeProxy.enabled"); enabled != nil {
		c.set(enabled, proxy.section.key("disabled"), enabled.isFalse())
	}

	for _, part := range []struct {
		key string
		of  component
	}{{"kubeAPIServer", apiServer}, {"kubeControllerManager", controllerManager}, {"kubeScheduler", scheduler}, {"kubeProxy", proxy}} {
		f := spec.get(part.key)
		c.skip(f.get("image"), "it follows from kubernetes.version and kubernetes.imageRepository")
		c.skip(f.get("leaderElection.leaderElect"), byAgent)
		c.personAll(f, "set it in the pod with `patches`, if you need it", "cpuLimit", "memoryLimit", "memoryRequest", "env")
		c.skip(f.get("cpuRequest"), "the pod has a request of its own")
		c.person(f.get("leaderElection"), "set the flags leader-elect-* in "+part.of.section.String()+".extraArgs, if you need them")
		for _, setting := range f.entries() {
			if !setting.isTouched() {
				c.kopsFlag(part.of, setting)
			}
		}
		c.usable(f)
	}

	c.kopsKubelet(allNodes, spec.get("kubelet"))
	for _, f := range spec.get("masterKubelet").entries() {
		if same := spec.get("kubelet").child(f.key); same != nil && reflect.DeepEqual(same.value(), f.value()) {
			c.skip(f, "it is the same for all nodes")
		}
	}
	c.kopsKubelet(masters, spec.get("masterKubelet"))
}
