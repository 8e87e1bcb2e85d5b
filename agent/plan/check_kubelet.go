package plan

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/validation"
	kubeletv1 "k8s.io/kubelet/config/v1"
	kubeletv1beta1 "k8s.io/kubelet/config/v1beta1"
)

// checkKubeletDropIn validates a kubelet configuration drop-in. The kubelet loads only files that end in .conf.
func checkKubeletDropIn(name, text string) []error {
	object, errs := decode(text)
	if _, ok := object.(*kubeletv1beta1.KubeletConfiguration); !ok && len(errs) == 0 {
		return []error{errors.New("is not a kubelet.config.k8s.io/v1beta1 KubeletConfiguration: the kubelet would not start with it")}
	}
	if !strings.HasSuffix(name, ".conf") {
		errs = append(errs, errors.New("does not end in .conf: the kubelet would ignore it"))
	}
	return errs
}

// checkKubelet covers the parts of the kubelet's own validation that an operator is likely to run into.
func checkKubelet(k *kubeletv1beta1.KubeletConfiguration) (errs []error) {
	if k.CgroupDriver != "" && k.CgroupDriver != "systemd" && k.CgroupDriver != "cgroupfs" {
		errs = append(errs, fmt.Errorf("cgroupDriver %q: use systemd", k.CgroupDriver))
	}
	if k.ShutdownGracePeriodCriticalPods.Duration > k.ShutdownGracePeriod.Duration && k.ShutdownGracePeriod.Duration > 0 {
		errs = append(errs, errors.New("shutdownGracePeriodCriticalPods is longer than shutdownGracePeriod, of which it is a part"))
	}
	if k.ReadOnlyPort != 0 {
		errs = append(errs, fmt.Errorf("readOnlyPort %d serves the node's pods to anyone: use the authenticated port", k.ReadOnlyPort))
	}
	return append(errs, checkQuantities(k)...)
}

// checkQuantities finds malformed quantities and percentages, which keep the kubelet from starting.
func checkQuantities(k *kubeletv1beta1.KubeletConfiguration) (errs []error) {
	check := func(where, value string, allowPercent bool) {
		if number, percent := strings.CutSuffix(value, "%"); allowPercent && percent {
			if v, err := strconv.ParseFloat(number, 32); err != nil || v < 0 || v > 100 {
				errs = append(errs, fmt.Errorf("%s %q: write a percentage such as 7.5%%", where, value))
			}
			return
		}
		if _, err := resource.ParseQuantity(value); err != nil {
			errs = append(errs, fmt.Errorf("%s %q: write a quantity such as 500m or 200Mi", where, value))
		}
	}
	if k.ContainerLogMaxSize != "" {
		check("containerLogMaxSize", k.ContainerLogMaxSize, false)
	}
	for _, group := range []struct {
		name         string
		values       map[string]string
		allowPercent bool
	}{
		{"evictionHard", k.EvictionHard, true}, {"evictionSoft", k.EvictionSoft, true}, {"evictionMinimumReclaim", k.EvictionMinimumReclaim, true},
		{"systemReserved", k.SystemReserved, false}, {"kubeReserved", k.KubeReserved, false},
	} {
		for _, name := range keys(group.values) {
			check(group.name+"."+name, group.values[name], group.allowPercent)
		}
	}
	return errs
}

// checkCredentialProviders finds credential provider settings that the kubelet rejects.
func checkCredentialProviders(c *kubeletv1.CredentialProviderConfig) (errs []error) {
	for i, p := range c.Providers {
		switch {
		case p.Name == "" || strings.ContainsAny(p.Name, "/ "):
			errs = append(errs, fmt.Errorf("providers[%d].name %q: use the name of a binary", i, p.Name))
		case len(p.MatchImages) == 0:
			errs = append(errs, fmt.Errorf("providers[%d].matchImages is empty: the provider would never be called", i))
		case p.DefaultCacheDuration == nil:
			errs = append(errs, fmt.Errorf("providers[%d].defaultCacheDuration must be set, 12h for instance", i))
		case p.APIVersion != "credentialprovider.kubelet.k8s.io/v1":
			errs = append(errs, fmt.Errorf("providers[%d].apiVersion %q: use credentialprovider.kubelet.k8s.io/v1", i, p.APIVersion))
		}
	}
	return errs
}

// checkStaticPod validates a static pod. Like the kubelet, it rejects references to API objects.
func checkStaticPod(text string) []error {
	object, errs := decode(text)
	if len(errs) > 0 {
		return errs
	}
	pod, ok := object.(*corev1.Pod)
	if !ok {
		return []error{errors.New("is not a v1 Pod: the kubelet would ignore it")}
	}
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	if len(validation.IsDNS1123Subdomain(pod.Name)) > 0 {
		bad("metadata.name %q is not a valid name: use lower-case letters, digits and dashes", pod.Name)
	}
	if pod.Spec.ServiceAccountName != "" {
		bad("spec.serviceAccountName: a static pod cannot have a service account: use a kubeconfig from the host")
	}
	volumes := map[string]bool{}
	for _, v := range pod.Spec.Volumes {
		volumes[v.Name] = true
		if v.Secret != nil || v.ConfigMap != nil || v.Projected != nil || v.PersistentVolumeClaim != nil {
			bad("volume %s: a static pod cannot refer to an object of the API: use a hostPath", v.Name)
		}
	}
	if len(pod.Spec.Containers) == 0 {
		bad("spec.containers is empty")
	}
	for _, c := range append(pod.Spec.InitContainers, pod.Spec.Containers...) {
		if c.Name == "" || c.Image == "" {
			bad("container %q: name and image must be set", c.Name)
		}
		for _, mount := range c.VolumeMounts {
			if !volumes[mount.Name] {
				bad("container %s mounts %s, which is not a volume of the pod", c.Name, mount.Name)
			}
		}
	}
	return errs
}
