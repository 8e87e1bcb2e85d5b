package lint

import (
	"crypto/tls"
	"maps"
	"regexp"
	"slices"
	"strings"

	"k8s.io/utils/cpuset"
)

// kubeletKeys are the keys that the kubelet knows in its mappings.
var kubeletKeys = map[string]string{
	"kubeReserved":   "cpu memory ephemeral-storage pid",
	"systemReserved": "cpu memory ephemeral-storage pid",
	"cpuManagerPolicyOptions": "full-pcpus-only distribute-cpus-across-numa align-by-socket distribute-cpus-across-cores " +
		"strict-cpu-reservation prefer-align-cpus-by-uncorecache",
}

// namespacedSysctl matches the beginning of the sysctls that a pod can have its own value of (namespace.go in Kubernetes' component-helpers).
var namespacedSysctl = regexp.MustCompile(`^((net|user|fs[./]mqueue)[./]|kernel[./](domainname|sem|shm|msg))`)

// names finds the names in the kubelet's lists and mappings that it does not know.
func (k mergedKubelet) names() {
	for _, field := range slices.Sorted(maps.Keys(k.fields)) {
		mapping, key, _ := strings.Cut(field, ".")
		known := strings.Fields(kubeletKeys[mapping])
		k.refuseIf(key != "" && len(known) > 0 && !slices.Contains(known, key), field, "the keys are "+strings.Join(known, ", "))
	}
	for _, name := range k.list("allowedUnsafeSysctls") {
		k.refuseIf(!namespacedSysctl.MatchString(name), "allowedUnsafeSysctls", name+" holds for the whole node: set it in `sysctls`")
	}

	suites := append(tls.CipherSuites(), tls.InsecureCipherSuites()...)
	for _, name := range k.list("tlsCipherSuites") {
		isKnown := slices.ContainsFunc(suites, func(s *tls.CipherSuite) bool {
			return s.Name == name || strings.HasSuffix(name, "_POLY1305") && s.Name == name+"_SHA256"
		})
		k.refuseIf(!isKnown, "tlsCipherSuites", "correct "+name+": `kubelet --help` lists the suites")
	}

	for _, flag := range []string{"eviction-hard", "eviction-soft"} {
		if value := k.config.Kubelet.ExtraArgs[flag]; value != nil && strings.Contains(*value, "=") {
			k.fail("kubelet.extraArgs."+flag, "the kubelet would not start with "+*value+" here", "write it as in memory.available<100Mi")
		}
	}
}

// managers checks what the CPU manager and the memory manager need.
func (k mergedKubelet) managers() {
	_, err := cpuset.Parse(k.text("reservedSystemCPUs"))
	k.refuseIf(err != nil, "reservedSystemCPUs", "write it as in 0-1,4")
	k.refuseIf(k.text("memoryManagerPolicy") == "Static" && k.text("reservedMemory") == "", "memoryManagerPolicy", "set reservedMemory too")
}
