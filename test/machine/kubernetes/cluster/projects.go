package cluster

import "rekindle/test/machine/kubernetes/release"

// upstream is what the project of an add-on publishes. The tests build it from source.
type upstream struct {
	chart  chartSource
	images []imageSource
}

// chartSource says where a chart comes from, and where its helm.yaml looks for it.
type chartSource struct {
	module, dir               string
	crds                      string // the module's directory that the chart's crds/ links to; a module has no links
	repository, name, version string
}

const (
	ebs        = "github.com/kubernetes-sigs/aws-ebs-csi-driver"
	sidecars   = "github.com/kubernetes-csi/"
	components = "public.ecr.aws/csi-components/"
	karpenter  = "github.com/aws/karpenter-provider-aws@v1.15.0"
	balancing  = "sigs.k8s.io/aws-load-balancer-controller/v3@v3.8.0"
	policies   = "sigs.k8s.io/kube-network-policies@v1.2.0"
)

func sidecar(name, module, tag string) imageSource {
	return imageSource{Project: release.Project{Name: name, Module: sidecars + module, Package: "./cmd/" + name}, tag: components + name + ":" + tag, path: name}
}

// upstreams has the add-ons of `rekindle init --with` and the pod networks of the manual, by name.
var upstreams = map[string]upstream{
	"cilium":  cilium,
	"vpc-cni": vpcCNI,
	"ebs": {
		// A release's chart is written after its tag, so the next module has it.
		chart: chartSource{module: ebs + "@v1.69.0", dir: "charts/aws-ebs-csi-driver",
			repository: "https://kubernetes-sigs.github.io/aws-ebs-csi-driver", name: "aws-ebs-csi-driver", version: "2.68.1"},
		images: []imageSource{
			{
				Project: release.Project{Name: "aws-ebs-csi-driver", Module: ebs + "@v1.68.1", Package: "./cmd",
					Stamp: "-X " + ebs + "/pkg/driver.driverVersion=v1.68.1"},
				tag: "public.ecr.aws/ebs-csi-driver/aws-ebs-csi-driver:v1.68.1", path: "usr/bin/aws-ebs-csi-driver",
				debian: []string{"bin/mount", "bin/umount", "bin/lsblk", "sbin/blkid", "sbin/blockdev", "sbin/dumpe2fs", "sbin/fsck",
					"sbin/fsck.ext4", "sbin/mkfs.ext4", "sbin/resize2fs", "etc/mke2fs.conf"},
			},
			sidecar("csi-attacher", "external-attacher/v4@v4.13.0", "v4.13.0-eksbuild.6"),
			sidecar("csi-provisioner", "external-provisioner/v6@v6.4.0", "v6.4.0-eksbuild.6"),
			sidecar("csi-resizer", "external-resizer/v2@v2.3.0", "v2.3.0-eksbuild.6"),
			// The tags of these two are no versions of their modules. The commits are a little newer.
			sidecar("csi-node-driver-registrar", "node-driver-registrar@v1.3.1-0.20261123145223-94d9281501c9", "v2.18.0-eksbuild.6"),
			sidecar("livenessprobe", "livenessprobe@v1.1.1-0.20261123145223-11bc0d8e45f8", "v2.20.0-eksbuild.6"),
		},
	},
	"load-balancers": {
		chart: chartSource{module: balancing, dir: "helm/aws-load-balancer-controller",
			repository: "https://aws.github.io/eks-charts", name: "aws-load-balancer-controller", version: "3.8.0"},
		images: []imageSource{{
			Project: release.Project{Name: "aws-load-balancer-controller", Module: balancing, Package: "."},
			tag:     "public.ecr.aws/eks/aws-load-balancer-controller:v3.8.0", path: "controller", user: "65532",
		}},
	},
	"karpenter": {
		chart: chartSource{module: karpenter, dir: "charts/karpenter", crds: "pkg/apis/crds",
			repository: "oci://public.ecr.aws/karpenter", name: "karpenter", version: "1.15.0"},
		images: []imageSource{{
			Project: release.Project{Name: "karpenter", Module: karpenter, Package: "./cmd/controller",
				Stamp: "-X sigs.k8s.io/karpenter/pkg/operator.Version=1.15.0"},
			tag: "public.ecr.aws/karpenter/controller:1.15.0", path: "ko-app/controller", user: "65532",
		}},
	},
	"network-policy": {
		images: []imageSource{{
			Project: release.Project{Name: "netpol", Module: policies, Package: "./cmd/kube-network-policies/standard"},
			tag:     "registry.k8s.io/networking/kube-network-policies:v1.2.0", path: "usr/bin/netpol", asArgs: true,
		}},
	},
}
