package drawn

import (
	"math/rand/v2"
	"path"
)

// texts has one value for each form of text that some field takes.
var texts = []string{
	"localhost", "1", "true", "127.0.0.1", "127.0.0.1:9", "http://127.0.0.1:9", "https://127.0.0.1:9", "127.0.0.1:9/image:1", "s3://no-such-bucket/prefix",
	"s3:secrets/absent", "ssm:/absent", "/var/lib/absent", "/etc/hosts", "10.200.0.0/16", "100.64.0.11", "1.37.99", "3.6.99", "1.39", "key=value",
	"02:00-02:01", "alias/absent", "arn:aws-cn:iam::123456789012:role/absent", "default/absent", "cn-north-1", "Z0000000000000", "minion", "runc",
	"arn:aws-cn:kms:cn-northwest-1:123456789012:key/00000000-0000-0000-0000-000000000000", "AlwaysPullImages", "[debug]\nlevel = 'info'",
	otherKey,
}

// otherKey has signed no publication.
const otherKey = "RWQf6LRCGA9i53mlYecO4IzT51TGPpvWucNSCh1CBM0QTaLn73Y7GFO3"

// keys are those of mappings.
var keys = []string{"v", "log-level", "absent", "ABSENT", "Absent", "example.com/label", "vm.absent", "10-absent.conf", "kubernetes", "ssm"}

// directories and files are the places of a node. The agent's sandbox closes some, and others have what the agent or a unit needs.
var (
	directories = []string{
		"/etc", "/etc/hosts", "/etc/kubernetes", "/etc/kubernetes/manifests", "/etc/kubernetes/pki", "/etc/rekindle", "/etc/systemd/system", "/home/user",
		"/opt/cni/bin", "/run/rekindle", "/srv/kubernetes", "/srv", "/mnt", "/usr/local/bin", "/var/lib/etcd/main", "/var/lib/kubelet", "/var/lib/rekindle",
		"/var/log",
	}
	files = []string{
		"/etc/hosts", "/etc/containerd/config.toml", "/etc/kubernetes/kubelet.conf", "/etc/kubernetes/manifests/kube-apiserver.yaml",
		"/etc/kubernetes/pki/ca.crt", "/etc/rekindle/env", "/etc/systemd/system/kubelet.service", "/usr/local/bin/kubelet", "/usr/local/bin/etcd",
		"/var/lib/etcd/main/member/snap/db", "/var/lib/kubelet", "/var/lib/rekindle/applied.json",
	}
)

const service = "[Service]\n"

var unitTexts = []string{
	service + "ExecStart=/bin/sleep 86400\n",
	service + "Type=oneshot\nExecStart=/bin/true\n",
	service + "Type=oneshot\nExecStart=/bin/false\n",
	service + "ExecStart=/bin/sleep 30\nRestart=always\n",
	service + "ExecStartPre=/bin/false\n",
	"[Unit]\nConditionPathExists=/absent\n",
}

// specialTexts draw the fields for which texts has nothing, or only what would say little.
var specialTexts = map[string]func(*rand.Rand) any{
	"files[].path": func(random *rand.Rand) any {
		inDirectory := func() string {
			return path.Join(pick(random, directories...), pick(random, "notice", "99-notice.yaml"))
		}
		return pick(random, inDirectory(), inDirectory(), pick(random, files...))
	},
	"aws.endpoints":   func(*rand.Rand) any { return map[string]string{"ssm": "http://127.0.0.1:9"} },
	"etcd.quotaBytes": func(random *rand.Rand) any { return pick(random, 64<<20, 64<<30) },
	"files[].mode":    among("0644", "0600", "0755"),
	"patches[].path":  among(files...),
	"units[].name": among("drawn.service", "drawn.service", "kubelet.service", "containerd.service", "etcd-main.service",
		"rekindle.service"),
	"units[].content":               among(unitTexts...),
	"units[].dropIns.*":             among(unitTexts...),
	"pki.authorities.*.certificate": among("s3:pki/absent.crt"),
	"pki.authorities.*.key":         among("s3:secrets/absent", "ssm:/absent"),
	"staticPods.*": func(random *rand.Rand) any {
		container := map[string]string{"name": "drawn", "image": pick(random, "registry.k8s.io/pause:3.10.1", "127.0.0.1:9/absent:1")}
		return map[string]any{"apiVersion": "v1", "kind": "Pod", "metadata": map[string]string{"name": "drawn"},
			"spec": map[string]any{"containers": []any{container}}}
	},
}

func among(choices ...string) func(*rand.Rand) any {
	return func(random *rand.Rand) any { return pick(random, choices...) }
}
