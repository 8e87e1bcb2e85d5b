package kubetest

import (
	"net/http"
	"path"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// served holds the built-in kinds, by resource.
var served = map[string]metav1.APIResource{
	"api/v1/configmaps":      {Kind: "ConfigMap", Namespaced: true},
	"api/v1/endpoints":       {Kind: "Endpoints", Namespaced: true},
	"api/v1/namespaces":      {Kind: "Namespace"},
	"api/v1/nodes":           {Kind: "Node"},
	"api/v1/pods":            {Kind: "Pod", Namespaced: true},
	"api/v1/secrets":         {Kind: "Secret", Namespaced: true},
	"api/v1/serviceaccounts": {Kind: "ServiceAccount", Namespaced: true},
	"api/v1/services":        {Kind: "Service", Namespaced: true},

	"apis/admissionregistration.k8s.io/v1/mutatingadmissionpolicies":         {Kind: "MutatingAdmissionPolicy"},
	"apis/admissionregistration.k8s.io/v1/mutatingadmissionpolicybindings":   {Kind: "MutatingAdmissionPolicyBinding"},
	"apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies":       {Kind: "ValidatingAdmissionPolicy"},
	"apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings": {Kind: "ValidatingAdmissionPolicyBinding"},
	"apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations":   {Kind: "ValidatingWebhookConfiguration"},

	"apis/apiextensions.k8s.io/v1/customresourcedefinitions": {Kind: "CustomResourceDefinition"},
	"apis/apps/v1/daemonsets":                                {Kind: "DaemonSet", Namespaced: true},
	"apis/apps/v1/deployments":                               {Kind: "Deployment", Namespaced: true},
	"apis/batch/v1/jobs":                                     {Kind: "Job", Namespaced: true},
	"apis/coordination.k8s.io/v1/leases":                     {Kind: "Lease", Namespaced: true},
	"apis/policy/v1/poddisruptionbudgets":                    {Kind: "PodDisruptionBudget", Namespaced: true},
	"apis/rbac.authorization.k8s.io/v1/clusterrolebindings":  {Kind: "ClusterRoleBinding"},
	"apis/rbac.authorization.k8s.io/v1/clusterroles":         {Kind: "ClusterRole"},
}

// isDiscovery reports whether a path is a discovery request, such as /api/v1, /apis/apps or /apis/apps/v1.
func isDiscovery(url string) bool {
	parts := strings.Split(strings.Trim(url, "/"), "/")
	return len(parts) == 2 || parts[0] == "apis" && len(parts) == 3
}

// discover lists the versions of a group or the kinds of a group version, including those defined by CustomResourceDefinitions.
func (s *Server) discover(w http.ResponseWriter, url string) {
	version := strings.Trim(url, "/")
	list := metav1.APIResourceList{GroupVersion: strings.TrimPrefix(strings.TrimPrefix(version, "apis/"), "api/")}
	var group metav1.APIGroup
	add := func(resource string, kind metav1.APIResource) {
		if path.Dir(path.Dir(resource)) == version {
			group.Versions = append(group.Versions, metav1.GroupVersionForDiscovery{Version: path.Base(path.Dir(resource))})
		}
		if path.Dir(resource) == version {
			kind.Name = path.Base(resource)
			list.APIResources = append(list.APIResources, kind)
		}
	}
	for resource, kind := range served {
		add(resource, kind)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for k, o := range s.objects {
		if path.Base(k.resource) != "customresourcedefinitions" {
			continue
		}
		group, _ := text(o, "spec", "group")
		kind, _ := text(o, "spec", "names", "kind")
		plural, _ := text(o, "spec", "names", "plural")
		scope, _ := text(o, "spec", "scope")
		spec, _ := o["spec"].(Object)
		versions, _ := spec["versions"].([]any)
		for _, v := range versions {
			v, _ := v.(Object)
			name, _ := text(v, "name")
			add("apis/"+group+"/"+name+"/"+plural, metav1.APIResource{Kind: kind, Namespaced: scope == "Namespaced"})
		}
	}
	if len(group.Versions) > 0 {
		answer(w, group)
		return
	}
	if len(list.APIResources) == 0 {
		fail(w, http.StatusNotFound, "NotFound")
		return
	}
	answer(w, list)
}
