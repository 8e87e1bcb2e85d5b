package publications

import (
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"rekindle/agent/config"
	"rekindle/agent/rollout/record"
	"rekindle/test/lab/binaries"
)

// mistake is a bad publication, and what must become of it.
type mistake struct {
	name   string
	config string // merged into cluster.yaml
	file   string // is written with text
	text   string

	role  string       // the role that notices; default: master
	state record.State // of that role in the end
	says  string       // a regular expression for the reason
}

const (
	arch    = "linux/" + runtime.GOARCH
	pods    = "/etc/kubernetes/manifests/"
	garbage = "this is not what the name says\n"
)

// table has a mistake for each section of the configuration, and for each kind of file in a store. `rekindle publish` would reject some.
// They are published nevertheless, as a newer or an older `publish` might do.
var table = []mistake{
	{name: "kube-proxy", config: "kubernetes: {proxy: {extraArgs: {conntrack-max-per-core: lots}}}", state: record.Refused, says: "kube-proxy.*lots"},
	{name: "api-server", config: "kubernetes: {apiServer: {extraArgs: {max-requests-inflight: many}}}", state: record.Refused, says: "kube-apiserver.*many"},
	{name: "controller-manager", config: "kubernetes: {controllerManager: {extraArgs: {no-such-flag: x}}}", state: record.Refused, says: "no-such-flag"},
	{name: "scheduler-image", config: "kubernetes: {scheduler: {image: 'registry.example/scheduler:missing'}}", state: record.Refused, says: "kube-scheduler"},
	{name: "version", config: "kubernetes: {version: 1.37.99}", state: record.Unusable, says: "v1.37.99"},
	{name: "kubelet", config: "kubelet: {extraArgs: {no-such-flag: x}}", state: record.Refused, says: "unknown flag: --no-such-flag"},
	{name: "containerd", config: "containerd: {config: '[plugins'}", state: record.Unusable, says: "containerd"},
	{name: "etcd", config: "etcd: {extraArgs: {auto-compaction-mode: periodic, auto-compaction-retention: 5 minutes}}", state: record.Refused, says: "CompactionRetention"},
	{name: "backups", config: "etcd: {backup: {spoolDir: /etc/hosts/spool}}", state: record.Unusable, says: "backup"},
	{name: "cluster", config: "cluster: staging", state: record.Unusable, says: "staging"},
	{name: "environment", config: "environment: [production]", state: record.Unusable, says: "environment"},
	{name: "role", config: "role: [master]", state: record.Unusable, says: "role"},
	{name: "pool", config: "pool: [gpu]", state: record.Unusable, says: "pool"},
	{name: "hardening", config: "hardening: strict", state: record.Unusable, says: "hardening"},
	{name: "fips", config: "fips: only", state: record.Unusable, says: "fips"},
	{name: "audit", config: "audit: {upload: hourly}", state: record.Unusable, says: "audit.upload"},
	{name: "extra-images", config: "images: {extra: {first: other}}", state: record.Unusable, says: "images.extra"},
	{name: "store", config: "store: {bucket: other}", state: record.Unusable, says: "store"},
	{name: "mirrors", config: "mirrors: {first: other}", state: record.Unusable, says: "mirrors"},
	{name: "assets", config: "assets: {publicKey: RWQf6LRCGA9i53mlYecO4IzT51TGPpvWucNSCh1CBM0QTaLn73Y7GFO3}", state: record.Unusable, says: "signature"},
	{name: "aws", config: "aws: {region: cn-north-1}", state: record.Unusable, says: "s3://rekindle-publications/cluster"},
	{name: "company-proxy", config: "proxy: {url: 'http://127.0.0.1:9'}", state: record.Unusable, says: "proxy"},
	{name: "node", config: "node: {ipFamily: ipv6}", state: record.Unusable, says: "(?i)ipv6"},
	{name: "network", config: "network: {mode: vpc}", state: record.Unusable, says: "vpc"},
	{name: "discovery", config: "discovery: {gossip: {keyring: 's3:secrets/no-keyring'}}", state: record.Refused, says: "GossipOff"},
	{name: "api-proxy", config: "apiProxy: {mode: sometimes}", state: record.Unusable, says: "apiProxy.mode"},
	{name: "pki", config: "pki: {life: 1s}", state: record.Unusable, says: "pki.life"},
	{name: "join", config: "join: {port: 10250}", state: record.Refused, says: "JoinNotServed"},
	{name: "access", config: "access: {iam: [{role: nobody}]}", state: record.Unusable, says: "access.iam"},
	{name: "metrics", config: "metrics: {listen: '192.0.2.1:3989'}", state: record.Refused, says: "MetricsNotServed"},
	{name: "rollout", config: "rollout: {window: weekends}", state: record.Unusable, says: "rollout.window"},
	{name: "lifecycle", config: "lifecycle: {drain: 48h}", state: record.Unusable, says: "lifecycle.drain"},
	{name: "addresses", config: "addresses: {elasticIP: '='}", state: record.Unusable, says: "addresses.elasticIP"},
	{name: "volumes", config: "volumes: {ebs: [{tag: no-such-volume, path: /var/lib/data}]}", state: record.Unusable, says: "no-such-volume"},
	{name: "health", config: "health: {replaceAfter: 1s}", state: record.Unusable, says: "health.replaceAfter"},
	{name: "env", config: "env: {'no name': x}", state: record.Unusable, says: "env"},
	{name: "files", config: "files: [{path: /etc/webhook.yaml, from: 's3:secrets/webhok.yaml'}]", state: record.Unusable, says: "webhok"},
	{name: "patches", state: record.Refused, says: "no-such-flag",
		config: "patches: [{path: " + pods + "kube-proxy.yaml, patch: [{op: add, path: /spec/containers/0/command/-, value: --no-such-flag}]}]"},
	{name: "empty-storage", state: record.Unusable, says: "kube-system below /other",
		config: "patches: [{path: " + pods + "kube-apiserver.yaml, patch: [{op: add, path: /spec/containers/0/command/-, value: --etcd-prefix=/other}]}]"},
	{name: "static-pods", state: record.Refused, says: "pod extra",
		config: "staticPods: {extra: {apiVersion: v1, kind: Pod, metadata: {name: extra}, spec: {containers: [{name: extra, image: 'extra:missing'}]}}}"},
	{name: "units", config: "units: [{name: nowhere.service}]", state: record.Unusable, says: "nowhere.service"},
	{name: "sysctls", config: "sysctls: {'net ipv4': '1'}", state: record.Unusable, says: "sysctls"},
	{name: "modules", config: "modules: [../nothing]", state: record.Unusable, says: "modules"},
	{name: "timeouts", config: "timeouts: {resync: 1s}", state: record.Unusable, says: "timeouts.resync"},

	{name: "cluster.yaml", file: "cluster.yaml", text: "kubernetes: [\n", state: record.Unusable, says: "cluster.yaml"},
	{name: "program", file: "kubernetes/v" + binaries.Default.Kubernetes + "/" + arch + "/kubelet", text: garbage, state: record.Refused, says: "kubelet"},
	{name: "archive", file: "containerd/" + arch + "/containerd.tar.gz", text: garbage, state: record.Unusable, says: "containerd"},
	{name: "image", file: "images/" + arch + "/more.tar", text: garbage, state: record.Refused, says: "images"},
	{name: "role.yaml", file: "roles/minion/role.yaml", text: "units: 7\n", role: "minion", state: record.Unusable, says: "role.yaml"},
	{name: "template", file: "roles/minion/rootfs/etc/motd.tmpl", text: "{{ .Nothing }}", role: "minion", state: record.Unusable, says: "motd"},
	{name: "overlay", file: "roles/minion/rootfs/var/lib/kubelet/rekindle-flags.env", text: "KUBELET_ARGS=--no-such-flag=x\n", role: "minion",
		state: record.Refused, says: "no-such-flag"},
	{name: "add-on", file: "addons/20-shop.yaml", text: shop + "\tbroken: yes\n", state: record.Stable},
}

// shop is the add-on that every cluster has, in addons/shop.yaml. A mistake in another file of that directory replaces that file.
const shop = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: shop, namespace: default}\n"

func TestTableHasEverySection(t *testing.T) {
	for field := range reflect.TypeFor[config.Config]().Fields() {
		section, _, _ := strings.Cut(field.Tag.Get("yaml"), ",")
		if !slices.ContainsFunc(table, func(m mistake) bool { return strings.HasPrefix(m.config, section+":") }) {
			t.Errorf("no mistake in the section %s", section)
		}
	}
}
