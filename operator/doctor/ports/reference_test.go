package ports

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/agent/plan"
	"rekindle/internal/doctest"
)

// notes has what the description of a security group's rule has no room for, by the port's name.
var notes = map[string]string{
	"gossip-tcp":          "set by `discovery.gossip.port`; only between masters with `discovery.gossip.members: masters`",
	"gossip-udp":          "without UDP, nodes flap between dead and alive",
	"overlay":             "only if pods use the overlay",
	"kubelet":             "`kubectl logs` and `exec` from masters, and the metrics server from any node",
	"api":                 "set by the port of `kubernetes.apiEndpoint`",
	"join":                "set by `join.port`; also carries the credentials of roles for pods",
	"etcd-events-clients": "only if `etcd.clusters` has `events`",
	"etcd-events-peers":   "only if `etcd.clusters` has `events`",
}

func TestReference(t *testing.T) {
	between := doctest.Table{{"from", "to", "port", "for", "note"}}
	for _, p := range defaults(t) {
		between.Add(string(p.From), string(p.To), fmt.Sprint(strings.ToUpper(p.Protocol), " ", p.Number), p.For, notes[p.Name])
	}

	c, ipv6 := config.Default(), config.Default()
	c.Cluster, ipv6.Node.IPFamily = "prod", "ipv6"
	_, metrics, _ := strings.Cut(c.Metrics.Listen, ":")
	const manifests, probe = "/rootfs/etc/kubernetes/manifests/", `port: (\d+)`
	outside := doctest.Table{
		{"from", "port", "for"},
		{"users of kubectl", fmt.Sprint("TCP ", apiPort(c)), "the API servers on the masters"},
		{"Prometheus", "TCP " + metrics, "the agent's metrics, if `metrics.listen` opens them"},
		{"load balancers", "TCP " + portIn(t, "roles/common"+manifests+"kube-proxy.yaml.tmpl", probe), "kube-proxy's health, if they check it"},
	}

	loopback := func(file, pattern string) string { return "127.0.0.1:" + portIn(t, file, pattern) }
	local := doctest.Table{
		{"address", "for"},
		{loopback("agent/plan/etcd.go", `"main": .* (\d+)}`), "metrics and health of etcd main"},
		{loopback("agent/plan/etcd.go", `"events": .* (\d+)}`), "metrics and health of etcd events"},
		{c.Metrics.Listen, "the agent's metrics; set by `metrics.listen`"},
		{plan.RegistryAddress(c, facts.Instance{}).String(), "the registry that serves the store's images; set by `images.port`"},
		{fmt.Sprint("127.0.0.1:", apiPort(c)), "the API proxy"},
		{loopback("roles/common/rootfs/var/lib/kubelet/config.yaml.tmpl", `healthzPort: (\d+)`), "the kubelet's health"},
		{loopback("roles/master"+manifests+"kube-controller-manager.yaml.tmpl", probe), "the controller manager's health"},
		{loopback("roles/master"+manifests+"kube-scheduler.yaml.tmpl", probe), "the scheduler's health"},
		{plan.PodIdentity(c).String(), "credentials of roles for pods"},
		{plan.PodIdentity(ipv6).String(), "the same on a node with only IPv6"},
	}

	text := fmt.Sprintf("## Between nodes\n\n%s\n## From outside\n\n%s\n## Within a node\n\nThese TCP ports need no rule.\n\n%s", &between, &outside, &local)
	doctest.Generated(t, "reference/ports.md", "operator/doctor/ports", text, *update)
}

// portIn returns a port that no package exports: the pattern's group in a file of the repository.
func portIn(t *testing.T, file, pattern string) string {
	t.Helper()
	text, err := os.ReadFile("../../../" + file)
	found := regexp.MustCompile(pattern).FindSubmatch(text)
	if len(found) < 2 {
		t.Fatalf("%s has no %s (%v)", file, pattern, err)
	}
	return string(found[1])
}
