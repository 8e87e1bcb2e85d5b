package mirror

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Versions are the defaults for programs whose version does not depend on Kubernetes. They are tested on a cluster of each Kubernetes
// minor version. A run keeps the versions of an earlier run, so that a new release of rekindle does not change a running cluster.
var Versions = map[string]string{"containerd": "2.4.4", "runc": "1.5.4", "cni-plugins": "1.10.0"}

// program is a file that nodes fetch from the store, with its upstream location. {version} and {arch} are substituted in its paths and URLs.
type program struct {
	name    string // name for --use
	object  string // in the store
	address string
	sums    string // URL of its SHA-256: a bare sum, or a list with file names
	member  string // file to extract from the archive at address; empty to use the download as is
	version string // set by at
}

const (
	github = "https://github.com/"
	etcd   = github + "etcd-io/etcd/releases/download/v{version}/"
	runc   = github + "opencontainers/runc/releases/download/v{version}/"
)

// catalog lists every program that the built-in roles need.
//
// To add a program, add an entry here and its versions to Options.versions.
var catalog = []program{
	kubernetes("kubelet"),
	kubernetes("kubectl"),
	// The static build comes first, because the other one is made for a newer glibc than Amazon Linux 2023 has. A lock file keeps its choice.
	{"containerd", "containerd/linux/{arch}/containerd.tar.gz",
		github + "containerd/containerd/releases/download/v{version}/containerd-static-{version}-linux-{arch}.tar.gz", "{address}.sha256sum", "", ""},
	{"containerd", "containerd/linux/{arch}/containerd.tar.gz",
		github + "containerd/containerd/releases/download/v{version}/containerd-{version}-linux-{arch}.tar.gz", "{address}.sha256sum", "", ""},
	{"runc", "runc/linux/{arch}/runc", runc + "runc.{arch}", runc + "runc.sha256sum", "", ""},
	{"cni-plugins", "cni-plugins/linux/{arch}/cni-plugins.tgz",
		github + "containernetworking/plugins/releases/download/v{version}/cni-plugins-linux-{arch}-v{version}.tgz", "{address}.sha256", "", ""},
	{"cri-tools", "cri-tools/linux/{arch}/crictl.tar.gz",
		github + "kubernetes-sigs/cri-tools/releases/download/v{version}/crictl-v{version}-linux-{arch}.tar.gz", "{address}.sha256", "", ""},
	{ecrProvider, "ecr-credential-provider/linux/{arch}/ecr-credential-provider",
		"https://artifacts.k8s.io/binaries/cloud-provider-aws/v{version}/linux/{arch}/ecr-credential-provider-linux-{arch}", "{address}.sha256", "", ""},
	fromEtcd("etcd"),
	fromEtcd("etcdctl"),
	fromEtcd("etcdutl"),
}

const ecrProvider = "ecr-credential-provider"

// optional maps programs that nodes can do without to the effect of their absence. They are released after Kubernetes, or not at all.
var optional = map[string]string{
	ecrProvider: "nodes cannot pull images from ECR; images in the store need no pull",
	"cri-tools": "nodes have no crictl to inspect containers",
}

func kubernetes(name string) program {
	return program{"kubernetes", "kubernetes/v{version}/linux/{arch}/" + name, "https://dl.k8s.io/v{version}/bin/linux/{arch}/" + name, "{address}.sha256", "", ""}
}

func fromEtcd(name string) program {
	const release = "etcd-v{version}-linux-{arch}"
	return program{"etcd", "etcd-release/v{version}/linux/{arch}/" + name, etcd + release + ".tar.gz", etcd + "SHA256SUMS", release + "/" + name, ""}
}

// at returns the program with version and architecture filled in.
func (p program) at(version, arch string) program {
	expand := strings.NewReplacer("{version}", version, "{arch}", arch).Replace
	p.address = expand(p.address)
	p.sums = strings.ReplaceAll(expand(p.sums), "{address}", p.address)
	p.version, p.object, p.member = version, expand(p.object), expand(p.member)
	return p
}

// versions returns the candidate versions of each program, in order of preference.
func (o *Options) versions(kubernetes, etcd string, before *Lock) (map[string][]string, error) {
	kubernetes, etcd = strings.TrimPrefix(kubernetes, "v"), strings.TrimPrefix(etcd, "v")
	minor, err := strconv.Atoi(strings.SplitN(kubernetes+"..", ".", 3)[1])
	if err != nil {
		return nil, fmt.Errorf("kubernetes.version %q: write a version such as 1.37.3", kubernetes)
	}
	all := map[string][]string{
		"kubernetes": {kubernetes},
		"etcd":       {etcd},
		"cri-tools":  {fmt.Sprintf("1.%d.0", minor), fmt.Sprintf("1.%d.0", minor-1)}, // released some weeks after Kubernetes
		// Versions after 1.31 are tagged, but many never reached the download server (kubernetes/k8s.io#8291).
		ecrProvider: {fmt.Sprintf("1.%d.1", minor), fmt.Sprintf("1.%d.0", minor), "1.31.7"},
	}
	for name, version := range Versions {
		all[name] = []string{version}
	}
	for name, version := range before.Versions {
		if name != "kubernetes" && name != "etcd" && all[name] != nil && version != "" {
			all[name] = []string{version}
		}
	}
	for name, version := range o.Use {
		if all[name] == nil || name == "kubernetes" || name == "etcd" {
			names := slices.DeleteFunc(sortedKeys(all), func(n string) bool { return n == "kubernetes" || n == "etcd" })
			return nil, fmt.Errorf("--use %s=%s: choose a version of %s; the Kubernetes and etcd versions are set in cluster.yaml", name, version, strings.Join(names, ", "))
		}
		all[name] = []string{strings.TrimPrefix(version, "v")}
	}
	return all, nil
}
