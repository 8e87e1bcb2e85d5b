package cluster

import (
	"slices"

	"rekindle/test/machine/kubernetes/release"
)

const (
	ciliumModule = "github.com/cilium/cilium@v1.20.6"
	vpcCNIModule = "github.com/aws/amazon-vpc-cni-k8s@v1.23.4"
	chinaECR     = "918309763551.dkr.ecr.cn-north-1.amazonaws.com.cn"
)

// iptablesFiles returns what an image of a GOARCH needs to run Debian's iptables.
func iptablesFiles(arch string) []string {
	files := []string{
		"usr/sbin/iptables", "usr/sbin/iptables-save", "usr/sbin/iptables-restore", "usr/sbin/ip6tables", "usr/sbin/ip6tables-save",
		"usr/sbin/ip6tables-restore",
	}
	if arch == arm64 {
		return append(files, "usr/lib/aarch64-linux-gnu/xtables")
	}
	return append(files, "usr/lib/x86_64-linux-gnu/xtables", "etc/alternatives")
}

func ofCilium(name, pkg string) release.Project {
	return release.Project{Name: name, Module: ciliumModule, Package: pkg, Tags: "ipam_provider_operator"}
}

func ofVPCCNI(name, command string) release.Project {
	return release.Project{Name: name, Module: vpcCNIModule, Package: "./cmd/" + command}
}

// cilium follows images/cilium/Dockerfile, without Envoy, which is no Go program. The agent compiles its datapath with clang.
var cilium = upstream{
	chart: chartSource{module: ciliumModule, dir: "install/kubernetes/cilium", repository: "https://helm.cilium.io", name: "cilium", version: "1.20.6"},
	images: []imageSource{
		{
			Project: ofCilium("cilium-agent", "./daemon"),
			tag:     "quay.io/cilium/cilium:v1.20.6",
			path:    "usr/bin/cilium-agent",
			more: map[string]release.Project{
				"usr/bin/cilium-dbg":              ofCilium("cilium-dbg", "./cilium-dbg"),
				"usr/bin/cilium-health-responder": ofCilium("cilium-health-responder", "./cilium-health/responder"),
				"usr/bin/cilium-mount":            ofCilium("cilium-mount", "./tools/mount"),
				"usr/bin/cilium-sysctlfix":        ofCilium("cilium-sysctlfix", "./tools/sysctlfix"),
				"opt/cni/bin/cilium-cni":          ofCilium("cilium-cni", "./plugins/cilium-cni"),
			},
			files: map[string]string{
				"var/lib/cilium/bpf": "bpf",
				"init-container.sh":  "images/cilium/init-container.sh",
				"install-plugin.sh":  "plugins/cilium-cni/install-plugin.sh",
				"cni-uninstall.sh":   "plugins/cilium-cni/cni-uninstall.sh",
			},
			packages: "clang-19 bpftool ipset iproute2",
			debian: slices.Concat(iptablesFiles("amd64"), []string{
				"bin/bash", "bin/sh", "bin/basename", "bin/cat", "bin/cp", "bin/env", "bin/grep", "bin/mkdir", "bin/mount", "bin/mv", "bin/nsenter",
				"bin/rm", "bin/clang-19", "bin/ip", "sbin/bpftool", "sbin/ipset", "sbin/tc",
			}),
			links: map[string]string{"usr/bin/clang": "clang-19"},
		},
		{
			Project: ofCilium("cilium-operator-generic", "./operator"),
			tag:     "quay.io/cilium/operator-generic:v1.20.6",
			path:    "usr/bin/cilium-operator-generic",
		},
	},
}

// vpcCNI follows scripts/dockerfiles. The real init image also has the standard CNI plugins.
var vpcCNI = upstream{
	chart: chartSource{module: vpcCNIModule, dir: "charts/aws-vpc-cni", repository: "https://aws.github.io/eks-charts", name: "aws-vpc-cni", version: "1.23.4"},
	images: []imageSource{
		{
			Project: ofVPCCNI("aws-vpc-cni", "aws-vpc-cni"),
			tag:     chinaECR + "/amazon-k8s-cni:v1.23.4",
			path:    "app/aws-vpc-cni",
			dir:     "/app",
			more: map[string]release.Project{
				"app/aws-k8s-agent":     ofVPCCNI("aws-k8s-agent", "aws-k8s-agent"),
				"app/aws-cni":           ofVPCCNI("aws-cni", "routed-eni-cni-plugin"),
				"app/egress-cni":        ofVPCCNI("egress-cni", "egress-cni-plugin"),
				"app/grpc-health-probe": ofVPCCNI("grpc-health-probe", "grpc-health-probe"),
			},
			files:  map[string]string{"app/10-aws.conflist": "misc/10-aws.conflist", "app/eni-max-pods.txt": "misc/eni-max-pods.txt"},
			debian: iptablesFiles("amd64"),
		},
		{
			Project: ofVPCCNI("aws-vpc-cni-init", "aws-vpc-cni-init"),
			tag:     chinaECR + "/amazon-k8s-cni-init:v1.23.4",
			path:    "init/aws-vpc-cni-init",
			dir:     "/init",
		},
	},
}
