package lint

import (
	"fmt"
	"slices"
	"strings"

	"rekindle/agent/config"
)

// optionalPlugins are the admission plugins that `kube-apiserver --help` names in Kubernetes 1.36 or 1.37, apart from those of
// config.DefaultAdmissionPlugins.
var optionalPlugins = strings.Fields(`
	AlwaysAdmit AlwaysDeny AlwaysPullImages DenyServiceExternalIPs EventRateLimit ExtendedResourceToleration ImagePolicyWebhook
	JobValidation LimitPodHardAntiAffinityTopology NamespaceAutoProvision NamespaceExists NodeDeclaredFeatureValidator NodeRestriction
	OwnerReferencesPermissionEnforcement PodGroupProtection PodGroupWorkloadExists PodNodeSelector PodResizeValidator
	PodTolerationRestriction`)

// admissionPlugins warns of a plugin that the API server does not have. It is no error: a later version or a custom image may have it.
func (l *linter) admissionPlugins(c component, flags map[string]string) {
	if c.Image != "" {
		return
	}

	for _, flag := range []string{"enable-admission-plugins", "disable-admission-plugins"} {
		for name := range strings.SplitSeq(flags[flag], ",") {
			if name == "" || slices.Contains(optionalPlugins, name) || slices.Contains(config.DefaultAdmissionPlugins, name) {
				continue
			}
			setting := c.setting + ".extraArgs." + flag
			if slices.Contains(l.config.Kubernetes.AdmissionPlugins, name) {
				setting = "kubernetes.admissionPlugins"
			}
			l.warn(setting, fmt.Sprintf("the admission plugin %q is not known, and the API server does not start with an unknown one", name),
				"compare it with the list in `kube-apiserver --help`")
		}
	}
}
