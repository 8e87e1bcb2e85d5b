package plan

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
	kubeletapis "k8s.io/kubelet/pkg/apis"

	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/roles"
)

// labelsFlag adds to the node's labels. Any other flag in extraArgs replaces the role's.
const labelsFlag = "node-labels"

// node derives the node's template data.
func (m *maker) node() Node {
	c, f := m.config, m.in.Facts
	n := Node{ProviderID: f.Instance.ProviderID()}
	var err error
	if n.Name, err = f.Instance.NodeName(c.Node.Name); err != nil {
		m.fail(problem("node.name", "%w", err))
	}
	ips, err := f.Instance.NodeIPs(c.Node.IPFamily)
	if err != nil {
		m.fail(problem("node.ipFamily", "%w", err))
	}
	for _, a := range ips {
		n.IPs = append(n.IPs, a.String())
		n.IPv6 = n.IPv6 || a.Is6()
		n.Loopback = n.Loopback || a.IsLoopback()
	}
	if len(n.IPs) > 0 {
		n.IP = n.IPs[0]
	}

	if n.PodNetwork, err = f.Instance.PodNetwork(c.Network.Mode, c.Node.IPFamily); err != nil {
		m.fail(problem("network.mode", "%w", err))
	}

	n.Labels = map[string]string{}
	maps.Copy(n.Labels, m.in.Role.Labels)
	// The cloud controller sets these too. Setting them here allows scheduling by zone before it runs.
	n.Labels["topology.kubernetes.io/region"] = f.Instance.Region
	n.Labels["topology.kubernetes.io/zone"] = f.Instance.Zone
	maps.Copy(n.Labels, c.Node.Labels)
	if flag := c.Kubelet.ExtraArgs[labelsFlag]; flag != nil {
		for _, pair := range splitLists(*flag) {
			key, value, _ := strings.Cut(pair, "=")
			n.Labels[strings.TrimSpace(key)] = strings.TrimSpace(value)
		}
	}
	for _, key := range keys(n.Labels) {
		m.fail(checkLabel(key, n.Labels[key])...)
	}
	n.Taints = taints(m.in.Role.Taints, c.Node.Taints)

	n.CriticalShutdown = criticalShutdown(c)
	n.MaxPods = m.maxPods(n.PodNetwork)
	n.KubeReserved = reserved(facts.KubeReserved(n.MaxPods, f.Machine.CPUs, f.Machine.MemoryBytes, f.Machine.StorageBytes))
	return n
}

// maxPods returns the kubelet's effective pod limit. Reserved resources depend on it, so the operator's settings are checked in the
// kubelet's own order of precedence.
func (m *maker) maxPods(network string) int {
	c, f := m.config, m.in.Facts
	if arg := c.Kubelet.ExtraArgs["max-pods"]; arg != nil {
		if n, err := strconv.Atoi(*arg); err == nil && n > 0 {
			return n
		}
	}
	switch n := c.Kubelet.Config["maxPods"].(type) {
	case int:
		return n
	case float64:
		return int(n)
	}
	switch {
	case c.Node.MaxPods > 0:
		return c.Node.MaxPods
	case network == facts.ModeVPC:
		return facts.MaxPrefixPods(f.Instance.PodPrefixes(c.Node.IPFamily), f.Machine.CPUs)
	case !c.Node.ENIPods:
		return facts.MaxPodsUnknown
	}
	n, known := facts.MaxPods(f.Machine.ENI, f.Machine.CPUs)
	if !known {
		m.warn("the addresses of instance type %q are not known, so %d pods are assumed: set node.maxPods", f.Instance.Type, n)
	}
	return n
}

// restartPause returns the maximum crash loop backoff. It is short on masters, so that the API server recovers promptly after an etcd
// outage. Kubelets before 1.35 do not accept the setting.
func restartPause(d *Data) string {
	if !d.controlPlane || d.Kubernetes.Minor < 35 || turnsOff(&d.Config, "KubeletCrashLoopBackOffMax") {
		return ""
	}
	return "10s"
}

// reserved formats the reserved resources as quantities, omitting zeros.
func reserved(r facts.Reserved) map[string]string {
	m := map[string]string{}
	for name, quantity := range map[string]string{
		"cpu":               strconv.FormatInt(r.CPUMillis, 10) + "m",
		"memory":            strconv.FormatInt(r.MemoryBytes>>20, 10) + "Mi",
		"ephemeral-storage": strconv.FormatInt(r.EphemeralStorageBytes>>20, 10) + "Mi",
	} {
		if quantity[0] != '0' {
			m[name] = quantity
		}
	}
	return m
}

// taints merges the operator's taints over the role's, matching on key and effect.
func taints(role []roles.Taint, operator []config.Taint) []config.Taint {
	var all []config.Taint
	for _, t := range role {
		all = append(all, config.Taint(t))
	}
	for _, t := range operator {
		i := slices.IndexFunc(all, func(old config.Taint) bool { return old.Key == t.Key && old.Effect == t.Effect })
		if i >= 0 {
			all[i] = t
		} else {
			all = append(all, t)
		}
	}
	return all
}

// checkLabel rejects labels that would keep the kubelet from starting or registering, including labels in the Kubernetes domains that
// NodeRestriction forbids.
func checkLabel(key, value string) (errs []error) {
	where := "node.labels." + key
	for _, text := range validation.IsQualifiedName(key) {
		errs = append(errs, problem(where, "%s", text))
	}
	for _, text := range validation.IsValidLabelValue(value) {
		errs = append(errs, problem(where, "value %q: %s", value, text))
	}
	switch prefix, _, _ := strings.Cut(key, "/"); {
	case config.KubeletMaySetLabel(key):
	case strings.HasSuffix("."+prefix, ".node-role.kubernetes.io"):
		errs = append(errs, problem(where, "a kubelet may not give itself a node role: label the node with kubectl, "+
			"or use a label outside kubernetes.io"))
	default:
		errs = append(errs, problem(where, "the kubelet refuses to start with it: of kubernetes.io and k8s.io it may only set "+
			"%s and labels under %s", strings.Join(kubeletapis.KubeletLabels(), ", "),
			strings.Join(kubeletapis.KubeletLabelNamespaces(), ", ")))
	}
	return errs
}
