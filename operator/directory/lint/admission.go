package lint

import (
	"fmt"
	"slices"
	"strings"

	"rekindle/agent/config"
)

// optionalPlugins are the admission plugins that `kube-apiserver --help` names in any supported version, apart from those of
// config.DefaultAdmissionPlugins.
var optionalPlugins = strings.Fields(`
	AlwaysAdmit AlwaysDeny AlwaysPullImages AuthorizationConditionsEnforcer
	DenyServiceExternalIPs EventRateLimit ExtendedResourceToleration ImagePolicyWebhook
	JobValidation LimitPodHardAntiAffinityTopology NamespaceAutoProvision NamespaceExists NodeDeclaredFeatureValidator NodeRestriction
	OwnerReferencesPermissionEnforcement PodGroupProtection PodGroupWorkloadExists PodNodeSelector PodResizeValidator
	PodTolerationRestriction`)

// admissionPlugins finds a plugin that the API server does not have. A custom image may have any.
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
			l.fail(setting, fmt.Sprintf("the admission plugin %q is not known, and the API server does not start with an unknown one", name),
				"compare it with the list in `kube-apiserver --help`")
		}
	}
}
