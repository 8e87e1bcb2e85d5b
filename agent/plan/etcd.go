package plan

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/version"

	"rekindle/roles"
)

// ports of an etcd cluster: clients, peers, metrics and health. docs/reference/ports.md lists them.
type ports struct{ client, peer, metrics int }

// etcdPKI is the directory of the certificates and keys for etcd and its clients.
const etcdPKI = "/etc/kubernetes/pki/etcd/"

// progressInterval is five seconds. etcd's configuration file takes nanoseconds.
const progressInterval = 5_000_000_000

var etcdPorts = map[string]ports{
	"main":   {2379, 2380, 2391},
	"events": {2381, 2382, 2392},
}

// etcdData derives this node's template data for etcd.
func (m *maker) etcdData() EtcdData {
	c, n := m.config.Etcd, m.data.Node
	e := EtcdData{RunAs: c.RunAs, Version: strings.TrimPrefix(c.Version, "v"), Image: c.Image, Plaintext: c.Plaintext}
	e.Local = m.in.Role.Etcd != "" && m.when("role "+m.in.Role.Name+": etcd", m.in.Role.Etcd)
	if e.Image == "" {
		e.Image = m.config.Kubernetes.ImageRepository + "/etcd:" + imageTag(e.Version) + "-0"
	}
	// A dedicated etcd node has no kubelet that could run a pod.
	if !slices.ContainsFunc(m.in.Role.Units, func(u roles.Unit) bool { return u.Name == "kubelet.service" }) {
		e.RunAs = "unit"
	}
	e.ServerNames = etcdServerNames(m.config, n, m.in.Facts.Instance)
	e.Servers = slices.Clone(c.Endpoints)
	if slices.Contains(c.Clusters, "events") {
		for _, endpoint := range c.Endpoints {
			e.EventServers = append(e.EventServers, withPort(endpoint, etcdPorts["events"].client))
		}
	}
	if !e.Local {
		return e
	}
	for _, name := range c.Clusters {
		p, host := etcdPorts[name], "127.0.0.1"
		if n.Loopback {
			host = n.IP
		}
		e.Clusters = append(e.Clusters, EtcdCluster{
			Name: name, DataDir: "/var/lib/etcd/" + name, ConfigPath: "/etc/etcd/" + name + ".yaml",
			ClientPort: p.client, PeerPort: p.peer, MetricsPort: p.metrics, MetricsHost: host, CPU: m.etcdCPU(name),
		})
		if len(c.Endpoints) > 0 {
			continue
		}
		server := e.url(host, p.client)
		if name == "events" {
			e.EventServers = []string{server}
		} else {
			e.Servers = []string{server}
		}
	}
	return e
}

// etcdCPU returns the request of a member's pod, which is its weight on a busy master. The main one outweighs the API server, where the
// static pods still fit.
func (m *maker) etcdCPU(cluster string) string {
	if cluster == "main" && m.in.Facts.Machine.CPUs >= 2 {
		return "300m"
	}
	return "100m"
}

func (e EtcdData) url(host string, port int) string { return e.scheme() + "://" + hostPort(host, port) }

func (e EtcdData) scheme() string {
	if e.Plaintext {
		return "http"
	}
	return "https"
}

// withPort replaces the port of a URL. The events cluster runs on the same hosts as the main one.
func withPort(endpoint string, port int) string {
	u, err := url.Parse(endpoint)
	if err != nil {
		return endpoint
	}
	u.Host = hostPort(u.Hostname(), port)
	return u.String()
}

// etcd plans the members that this node runs.
func (m *maker) etcd() {
	e := &m.data.Etcd
	for i, cluster := range e.Clusters {
		base := m.etcdBase(cluster)
		e.Clusters[i].Digest = digestOf(base)
		member := Etcd{
			Name: cluster.Name, Member: m.in.Facts.Instance.ID, DataDir: cluster.DataDir, ConfigPath: cluster.ConfigPath,
			Version: e.Version, Base: base,
			// Use names instead of addresses, so that a member keeps its identity when its volume moves to another instance.
			Domain: etcdDomain(cluster.Name, m.data.Cluster), Address: m.data.Node.IP,
			Scheme: e.scheme(), ClientPort: cluster.ClientPort, PeerPort: cluster.PeerPort,
		}
		member.PeerURL, member.ClientURL = member.PeerURLOf(member.Member), member.ClientURLOf(member.Member)
		if !e.Plaintext {
			member.ClientCert, member.ClientKey = etcdPKI+"healthcheck-client.crt", etcdPKI+"healthcheck-client.key"
			member.TrustedCA = etcdPKI + "ca.crt"
		}
		if e.RunAs == "unit" {
			member.Unit = "etcd-" + cluster.Name + ".service"
		}
		m.plan.Etcd = append(m.plan.Etcd, member)
	}
}

// etcdDomain returns the DNS suffix of an etcd cluster's members. Each cluster needs its own: members move independently with their
// volumes, so two members named after the same instance can end up on different nodes.
func etcdDomain(name, cluster string) string { return name + ".etcd.internal." + cluster }

// PeerURLOf returns the peer URL of the named member.
func (e Etcd) PeerURLOf(member string) string { return e.urlOf(member, e.PeerPort) }

// PeerURLAt returns the peer URL of a member that is known by its IP address.
func (e Etcd) PeerURLAt(address string) string {
	return e.Scheme + "://" + hostPort(address, e.PeerPort)
}

// ClientURLOf returns the client URL of the named member.
func (e Etcd) ClientURLOf(member string) string { return e.urlOf(member, e.ClientPort) }

func (e Etcd) urlOf(member string, port int) string {
	return e.Scheme + "://" + hostPort(member+"."+e.Domain, port)
}

// etcdBase returns the part of etcd's configuration file that follows from configuration and facts.
func (m *maker) etcdBase(c EtcdCluster) map[string]any {
	e, n := m.data.Etcd, m.data.Node
	clients, peers := []string{e.url(n.IP, c.ClientPort)}, []string{e.url(n.IP, c.PeerPort)}
	if !n.Loopback {
		clients = append(clients, e.url("127.0.0.1", c.ClientPort))
	}
	base := map[string]any{
		"listen-client-urls":  strings.Join(clients, ","),
		"listen-peer-urls":    strings.Join(peers, ","),
		"listen-metrics-urls": "http://" + hostPort(c.MetricsHost, c.MetricsPort),
		"logger":              "zap",
		"log-level":           "info",
	}
	if q := m.config.Etcd.QuotaBytes; q > 0 {
		base["quota-backend-bytes"] = int(q)
	}
	// Consistent reads from the Kubernetes watch cache need frequent progress notifications from etcd. These options were experimental
	// up to 3.5, and 3.7 drops the old names. Durations in this file are nanoseconds.
	if v, err := version.ParseSemantic(e.Version); err == nil && v.LessThan(version.MustParseSemantic("3.6.0")) {
		base["experimental-initial-corrupt-check"] = true
		base["experimental-watch-progress-notify-interval"] = progressInterval
	} else {
		base["feature-gates"] = "InitialCorruptCheck=true"
		base["watch-progress-notify-interval"] = progressInterval
	}
	if !e.Plaintext {
		base["tls-min-version"] = "TLS1.2"
		for section, cert := range map[string]string{"client-transport-security": "server", "peer-transport-security": "peer"} {
			base[section] = map[string]any{
				"cert-file":        etcdPKI + cert + ".crt",
				"key-file":         etcdPKI + cert + ".key",
				"trusted-ca-file":  etcdPKI + "ca.crt",
				"client-cert-auth": true,
			}
		}
	}
	for _, name := range keys(m.config.Etcd.ExtraArgs) {
		m.fail(setEtcdFlag(base, name, m.config.Etcd.ExtraArgs[name]))
	}
	return base
}

// etcdManagedFlags are the fields that package etcd writes when the plan is applied.
var etcdManagedFlags = []string{"name", "data-dir", "wal-dir", "initial-cluster", "initial-cluster-state", "initial-cluster-token",
	"initial-advertise-peer-urls", "advertise-client-urls", "strict-reconfig-check", "force-new-cluster", "config-file"}

// etcdTLSFlags belong in a transport-security section of the file.
var etcdTLSFlags = []string{"cert-file", "key-file", "client-cert-file", "client-key-file", "client-cert-auth", "trusted-ca-file",
	"auto-tls", "allowed-cn", "allowed-hostname", "skip-client-san-verification"}

// etcdDurationFlags are given in nanoseconds in etcd's file, while the flag takes "5s" (time.Duration in etcd's embed.Config).
var etcdDurationFlags = []string{"backend-batch-interval", "grpc-keepalive-min-time", "grpc-keepalive-interval",
	"grpc-keepalive-timeout", "corrupt-check-time", "compact-hash-check-time", "compaction-sleep-interval",
	"watch-progress-notify-interval", "warning-apply-duration", "warning-unary-request-duration", "downgrade-check-time"}

// etcdListFlags are YAML sequences in the file.
var etcdListFlags = []string{"cipher-suites", "allowed-cn", "allowed-hostname"}

// setEtcdFlag puts one of the operator's flags into the file: etcd ignores flags when --config-file is set.
func setEtcdFlag(base map[string]any, name string, text *string) error {
	where := "etcd.extraArgs." + name
	if slices.Contains(etcdManagedFlags, name) {
		return problem(where, "the agent sets it when the member starts: remove it")
	}
	section, key := base, name
	for prefix, in := range map[string]string{"peer-": "peer-transport-security", "": "client-transport-security"} {
		if short, ok := strings.CutPrefix(name, prefix); ok && slices.Contains(etcdTLSFlags, short) {
			if section, ok = base[in].(map[string]any); !ok {
				section = map[string]any{}
				base[in] = section
			}
			key = short
			break
		}
	}
	if text == nil {
		delete(section, key)
		return nil
	}
	switch plain := strings.TrimPrefix(name, "experimental-"); {
	case slices.Contains(etcdDurationFlags, plain):
		d, err := nanoseconds(*text)
		if err != nil {
			return problem(where, "%q is not a duration: write it like 5s", *text)
		}
		section[key] = d
	case slices.Contains(etcdListFlags, key):
		section[key] = strings.Split(*text, ",")
	default:
		section[key] = scalar(*text)
	}
	return nil
}

// nanoseconds parses a duration such as "5s". It uses metav1, because this package must not import time.
func nanoseconds(text string) (int, error) {
	var d metav1.Duration
	err := d.UnmarshalJSON([]byte(strconv.Quote(text)))
	return int(d.Nanoseconds()), err
}

// scalar converts a flag value to an integer or a boolean if possible.
func scalar(text string) any {
	if n, err := strconv.Atoi(text); err == nil {
		return n
	}
	if b, err := strconv.ParseBool(text); err == nil && len(text) > 1 {
		return b
	}
	return text
}

// digestOf returns a short hash of a configuration. It is stable because the YAML encoder sorts map keys.
func digestOf(v any) string {
	text, err := yaml.Dump(v)
	if err != nil {
		panic(fmt.Sprintf("plan: %v", err)) // only maps of scalars come here
	}
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:8])
}
