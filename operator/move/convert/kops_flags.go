package convert

import (
	"cmp"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"

	"rekindle/operator/directory/lint"
)

// kopsFlagNames has the fields whose flag is not their name with hyphens (the tags in pkg/apis/kops/v1alpha2/componentconfig.go).
var kopsFlagNames = map[string]string{
	"apiServerCount":           "apiserver-count",
	"auditLogMaxBackups":       "audit-log-maxbackup",
	"authenticationConfigFile": "authentication-config",
	"burst":                    "kube-api-burst",
	"qps":                      "kube-api-qps",
	"cloudProvider":            "cloud-provider",
	"compactionInterval":       "etcd-compaction-interval",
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

	values := []string{f.flagValue()}
	switch {
	case f.isEmpty():
		c.skip(f, "it is empty")
		return
	case name == "oidc-required-claim":
		values = f.texts()
	case strings.HasSuffix(name, "-qps"):
		if q, err := resource.ParseQuantity(f.String()); err == nil {
			values[0] = strconv.FormatFloat(float64(q.MilliValue())/1000, 'f', -1, 64)
		}
	case f.kind == mapping:
		var pairs []string
		for _, entry := range f.entries() {
			pairs = append(pairs, entry.key+"="+entry.flagValue())
		}
		values = []string{strings.Join(pairs, ",")}
	}
	c.flag(of, f, name, values...)
}

func (c *converter) kopsComponents(spec *field) {
	api := spec.get("kubeAPIServer")
	issuer := api.get("serviceAccountIssuer")
	if more := api.get("additionalServiceAccountIssuers"); more != nil && spec.get("serviceAccountIssuerDiscovery") != nil && issuer == nil {
		c.person(more, "add them to kubernetes.serviceAccountIssuers, after the bucket's URL")
	} else if more != nil {
		issuer = api.orDefault("serviceAccountIssuer", text, "https://api.internal."+c.Cluster)
		c.set(issuer, at("kubernetes.serviceAccountIssuers"), append(issuer.texts(), more.texts()...))
		c.carry(more, "kubernetes.serviceAccountIssuers")
	}
	for _, plugin := range api.get("appendAdmissionPlugins").items() {
		c.person(plugin, "add it to kubernetes.admissionPlugins, unless that has it")
	}
	if enabled := spec.get("kubeProxy.enabled"); enabled.isTrue() || enabled.isFalse() {
		c.set(enabled, proxy.section.key("disabled"), enabled.isFalse())
	}
	if pods := spec.get("kubeProxy.clusterCIDR"); pods.String() == spec.get("podCIDR").String() {
		c.skip(pods, byAgent)
	}

	registry := cmp.Or(spec.get("assets.containerRegistry").String(), spec.get("assets.containerProxy").String(), "registry.k8s.io")
	tag := ":v" + strings.TrimPrefix(spec.get("kubernetesVersion").String(), "v")
	for _, part := range []struct {
		key, cpu string
		of       component
	}{
		{"kubeAPIServer", "250m", apiServer}, {"kubeControllerManager", "200m", controllerManager},
		{"kubeScheduler", "100m", scheduler}, {"kubeProxy", "100m", proxy},
	} {
		f := spec.get(part.key)
		image := registry + "/" + part.of.name + tag
		c.skipUsual(f, usual{"image": image + " " + image + "@sha256:*"}, "it is not the version's own: set "+part.of.section.String()+".image")
		c.skipUsual(f, usual{"leaderElection.leaderElect": "true"}, "masters elect a leader, since two run while one is replaced")
		c.personAll(f, "set it in the pod with `patches`, if you need it", "cpuLimit", "memoryLimit", "memoryRequest", "env")
		c.skipUsual(f, usual{"cpuRequest": part.cpu}, "the pod requests "+part.cpu+": change that with `patches`, if you need it")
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
