package lint

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"rekindle/agent/plan"
	"rekindle/agent/plan/served"
)

// The rules in this file are those of ValidateKubeletConfiguration and of ParseThresholdConfig in Kubernetes. `make test-starts` holds
// them against a real kubelet.

// kubeletFlags are the flags that override a field of these rules.
var kubeletFlags = map[string]string{
	"containerLogMaxFiles": "container-log-max-files", "cpuCFSQuotaPeriod": "cpu-cfs-quota-period", "cpuManagerPolicy": "cpu-manager-policy",
	"cgroupRoot": "cgroup-root", "enforceNodeAllocatable": "enforce-node-allocatable", "eventBurst": "event-burst",
	"eventRecordQPS": "event-qps", "hairpinMode": "hairpin-mode", "healthzPort": "healthz-port",
	"imageGCHighThresholdPercent": "image-gc-high-threshold", "imageGCLowThresholdPercent": "image-gc-low-threshold",
	"imageMinimumGCAge": "minimum-image-ttl-duration", "kubeAPIBurst": "kube-api-burst", "kubeAPIQPS": "kube-api-qps",
	"kubeReservedCgroup": "kube-reserved-cgroup", "maxOpenFiles": "max-open-files", "maxPods": "max-pods",
	"memoryManagerPolicy": "memory-manager-policy", "oomScoreAdj": "oom-score-adj", "podsPerCore": "pods-per-core", "port": "port",
	"registryBurst": "registry-burst", "registryPullQPS": "registry-qps", "reservedSystemCPUs": "reserved-cpus",
	"serializeImagePulls": "serialize-image-pulls", "systemCgroups": "system-cgroups", "systemReservedCgroup": "system-reserved-cgroup",
	"topologyManagerPolicy": "topology-manager-policy", "topologyManagerScope": "topology-manager-scope",
	"allowedUnsafeSysctls": "allowed-unsafe-sysctls", "reservedMemory": "reserved-memory", "tlsCipherSuites": "tls-cipher-suites",
	"tlsMinVersion": "tls-min-version", "cloudProvider": "cloud-provider",
}

const unbounded = math.MaxInt32

var kubeletRanges = map[string][2]int{
	"containerLogMaxFiles": {2, unbounded}, "containerLogMaxWorkers": {1, unbounded}, "eventBurst": {0, unbounded},
	"eventRecordQPS": {0, unbounded}, "healthzPort": {0, 65535}, "imageGCHighThresholdPercent": {0, 100},
	"imageGCLowThresholdPercent": {0, 100}, "kubeAPIBurst": {0, unbounded}, "kubeAPIQPS": {0, unbounded}, "maxOpenFiles": {0, unbounded},
	"maxParallelImagePulls": {1, unbounded}, "maxPods": {0, unbounded}, "nodeLeaseDurationSeconds": {0, unbounded},
	"nodeStatusMaxImages": {-1, unbounded}, "oomScoreAdj": {-1000, 1000}, "podsPerCore": {0, unbounded}, "port": {0, 65535},
	"registryBurst": {0, unbounded}, "registryPullQPS": {0, unbounded},
}

// kubeletPeriods are durations that are zero, or else in a range.
var kubeletPeriods = map[string][2]time.Duration{
	"containerLogMonitorInterval": {3 * time.Second, math.MaxInt64}, "cpuCFSQuotaPeriod": {time.Millisecond, time.Second},
	"crashLoopBackOff.maxContainerRestartPeriod": {time.Second, 5 * time.Minute}, "imageMaximumGCAge": {0, math.MaxInt64},
	"imageMinimumGCAge": {0, math.MaxInt64}, "shutdownGracePeriod": {time.Second, math.MaxInt64},
	"shutdownGracePeriodCriticalPods": {time.Second, math.MaxInt64},
}

var kubeletChoices = map[string]string{
	"cpuManagerPolicy": "none static", "hairpinMode": "promiscuous-bridge hairpin-veth none", "logging.format": "text json",
	"imagePullCredentialsVerificationPolicy": "NeverVerify NeverVerifyPreloadedImages NeverVerifyAllowlistedImages AlwaysVerify",
	"memoryManagerPolicy":                    "None Static", "memorySwap.swapBehavior": "NoSwap LimitedSwap",
	"topologyManagerPolicy": "none best-effort restricted single-numa-node", "topologyManagerScope": "container pod",
	"tlsMinVersion": "VersionTLS10 VersionTLS11 VersionTLS12 VersionTLS13", "cloudProvider": "external",
}

// kubeletGated are fields that need a feature gate, unless they have their usual value.
var kubeletGated = []struct{ field, gate, usual string }{
	{field: "cpuCFSQuotaPeriod", gate: "CustomCPUCFSQuotaPeriod", usual: "100ms"},
	{field: "crashLoopBackOff.maxContainerRestartPeriod", gate: "KubeletCrashLoopBackOffMax"},
	{field: "enableSystemLogQuery", gate: "NodeLogQuery", usual: "false"},
	{field: "imagePullCredentialsVerificationPolicy", gate: "KubeletEnsureSecretPulledImages"},
	{field: "serverTLSBootstrap", gate: "RotateKubeletServerCertificate", usual: "false"},
	{field: "shutdownGracePeriod", gate: "GracefulNodeShutdown", usual: "0s"},
	{field: "shutdownGracePeriodByPodPriority", gate: "GracefulNodeShutdownBasedOnPodPriority"},
}

var evictionSignals = strings.Fields(`memory.available allocatableMemory.available pid.available nodefs.available nodefs.inodesFree
	imagefs.available imagefs.inodesFree containerfs.available containerfs.inodesFree`)

// mergedKubelet is what the kubelet makes of its files and flags.
type mergedKubelet struct {
	*linter
	fields map[string]string
}

func (k mergedKubelet) text(field string) string {
	_, value := k.kubeletSetting(k.fields, field, kubeletFlags[field])
	return value
}

func (k mergedKubelet) list(field string) []string {
	return strings.FieldsFunc(k.text(field), func(r rune) bool { return r == ' ' || r == ',' })
}

func (k mergedKubelet) number(field string, usual int) int {
	if n, err := strconv.Atoi(k.text(field)); err == nil {
		return n
	}
	return usual
}

func (k mergedKubelet) period(field string) time.Duration {
	d, _ := time.ParseDuration(k.text(field)) // the plan has checked the types
	return d
}

// refuseIf reports a field with which the kubelet does not start.
func (k mergedKubelet) refuseIf(wrong bool, field, remedy string) {
	if wrong {
		setting, value := k.kubeletSetting(k.fields, field, kubeletFlags[field])
		k.fail(setting, "the kubelet would not start with "+cmp.Or(value, "no value")+" here", remedy)
	}
}

// kubeletStarts finds the settings that the kubelet refuses once it has merged them with the role's.
func (l *linter) kubeletStarts(fields map[string]string) {
	k := mergedKubelet{linter: l, fields: fields}
	k.singleFields()
	k.relations()
	k.enforcements()
	k.evictions()
	k.names()
	k.managers()
}

func (k mergedKubelet) singleFields() {
	for _, field := range slices.Sorted(maps.Keys(kubeletRanges)) {
		low, high := kubeletRanges[field][0], kubeletRanges[field][1]
		n := k.number(field, low)
		k.refuseIf(n < low, field, fmt.Sprint("write at least ", low))
		k.refuseIf(n > high, field, fmt.Sprint("write at most ", high))
	}
	for _, field := range slices.Sorted(maps.Keys(kubeletPeriods)) {
		low, high, d := kubeletPeriods[field][0], kubeletPeriods[field][1], k.period(field)
		k.refuseIf(d != 0 && d < low, field, fmt.Sprint("write at least ", low))
		k.refuseIf(d > high, field, fmt.Sprint("write at most ", high))
	}
	for _, field := range slices.Sorted(maps.Keys(kubeletChoices)) {
		choices := strings.Fields(kubeletChoices[field])
		k.refuseIf(k.text(field) != "" && !slices.Contains(choices, k.text(field)), field, "write "+strings.Join(choices, " or "))
	}

	gates, _ := served.GatesOf(k.minor(), plan.KubeletGates(k.config))
	for _, g := range kubeletGated {
		k.refuseIf(gates.Off(g.gate) && cmp.Or(k.text(g.field), g.usual) != g.usual, g.field, "turn the feature gate "+g.gate+" on, or remove this")
	}
}

func (k mergedKubelet) relations() {
	const high, low = "imageGCHighThresholdPercent", "imageGCLowThresholdPercent"
	blamed := low
	if k.text(low) == "" {
		blamed = high
	}
	k.refuseIf(k.number(low, 80) >= k.number(high, 85), blamed, "keep "+low+" (80 by default) below "+high+" (85)")

	oldest := k.period("imageMaximumGCAge")
	k.refuseIf(oldest > 0 && oldest <= cmp.Or(k.period("imageMinimumGCAge"), 2*time.Minute), "imageMaximumGCAge",
		"write more than imageMinimumGCAge (2m by default)")
	k.refuseIf(k.text("serializeImagePulls") == "true" && k.number("maxParallelImagePulls", 1) > 1, "serializeImagePulls",
		"set kubelet.config.maxParallelImagePulls to 1")
	k.refuseIf(k.period("shutdownGracePeriodCriticalPods") > k.period("shutdownGracePeriod"), "shutdownGracePeriodCriticalPods",
		"write at most shutdownGracePeriod, of which it is a part")
	k.refuseIf(k.text("shutdownGracePeriodByPodPriority") != "" && k.period("shutdownGracePeriod") > 0, "shutdownGracePeriod",
		"keep either this or shutdownGracePeriodByPodPriority")
	k.refuseIf(k.text("systemCgroups") != "" && k.text("cgroupRoot") == "", "systemCgroups", "set cgroupRoot too")
	k.refuseIf(k.text("reservedSystemCPUs") != "" && k.text("systemReservedCgroup")+k.text("kubeReservedCgroup") != "", "reservedSystemCPUs",
		"keep either this or the reserved cgroups")
	k.refuseIf(k.text("runOnce") == "true", "runOnce", "remove it")
}

func (k mergedKubelet) enforcements() {
	const field = "enforceNodeAllocatable"
	all := k.list(field)
	for _, one := range all {
		switch owner := strings.TrimSuffix(one, "-compressible"); owner {
		case "pods":
		case "none":
			k.refuseIf(len(all) > 1, field, "write none alone")
		case "system-reserved", "kube-reserved":
			cgroup := strings.TrimSuffix(owner, "-reserved") + "ReservedCgroup"
			k.refuseIf(k.text(cgroup) == "", field, "set "+cgroup+" too")
		default:
			k.refuseIf(true, field, "write pods, system-reserved, kube-reserved or none")
		}
	}
}

func (k mergedKubelet) evictions() {
	for _, field := range slices.Sorted(maps.Keys(k.fields)) {
		group, signal, _ := strings.Cut(field, ".")
		if !slices.Contains([]string{"evictionHard", "evictionSoft", "evictionSoftGracePeriod", "evictionMinimumReclaim"}, group) {
			continue
		}
		k.refuseIf(!slices.Contains(evictionSignals, signal), field, "the signals are "+strings.Join(evictionSignals, ", "))

		hasGrace := k.fields["evictionSoftGracePeriod."+signal] != "" || k.config.Kubelet.ExtraArgs["eviction-soft-grace-period"] != nil
		k.refuseIf(group == "evictionSoft" && !hasGrace, field, "give it a period in evictionSoftGracePeriod")
	}
}
