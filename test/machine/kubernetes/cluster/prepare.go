// Package cluster boots a real Kubernetes cluster from Auto Scaling groups. Each instance is a machine with its own systemd, whose agent
// pulls from a published store. It needs root.
package cluster

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	"rekindle/agent/assets"
	"rekindle/test/lab/groups"
	lab "rekindle/test/lab/region"
	"rekindle/test/machine/kubernetes/release"
	"rekindle/test/machine/nspawn"
	"rekindle/test/machine/region"
)

// baseDir caches the Debian tree. All tests that boot machines share it.
const baseDir = "/var/tmp/rekindle-machine"

// Options configures a cluster. Dir, Binary and Module are required.
type Options struct {
	Dir      string // absolute path of the run directory, which Prepare fills
	Binary   string // the agent
	Module   string // the directory of the test module
	Versions release.Versions
	Config   string // extra lines for cluster.yaml
	// Kubernetes holds extra fields for the kubernetes section of cluster.yaml, such as ", clusterDomain: a".
	Kubernetes string
	Suite      bool   // with Kubernetes' end-to-end tests and their images
	Prefixes   int    // prefixes per instance, for pods with VPC addresses
	Dual       bool   // nodes, pods and Services have addresses of both IP families
	Bare       bool   // the image has no container images: each machine imports them
	Assets     string // the directory to publish; defaults to one in Dir
	Registry   bool   // prepare the registry that Mirror needs
	// Next holds the versions that Upgrade publishes alongside Versions. It is ignored if Next.Kubernetes is empty.
	Next release.Versions
	// CloudController runs the AWS cloud controller manager, which initialises Nodes and creates load balancers for Services.
	CloudController bool
	NetworkPolicies bool            // kube-network-policies enforces them
	Groups          groups.Settings // how they differ from the Terraform module's, and how slow EC2 is
	Route53         bool            // Route 53 is reachable
	Force           bool            // publish mistakes too
	Replica         bool            // the cluster is in the second region, whose store starts empty
	Kubeadm         bool            // kubeadm is among the programs, and the store starts empty
	Newer           string          // optional agent version to package for an upgrade; see NewerDeb
	Released        string          // the commit of a release that the cluster starts with; see LeaveRelease
	Unpublished     bool            // the store starts empty
	// Machine, if set, adjusts each machine before it boots.
	Machine func(*nspawn.Options) error
	// Prepared, if set, runs after Prepare, while the process still has the host's network.
	Prepared func(context.Context, Options) error

	// Addons names the other projects whose charts and images `rekindle mirror` can get. None is installed.
	Addons []string
	Cards  bool // a CNI plugin attaches network interfaces, and all ports are open

	Lean      bool     // without agnhost and the metrics server
	ECR       bool     // nodes have the credential provider for ECR
	Name      string   // the cluster's, if it is not region.Cluster
	APIPort   int      // of the API servers, their proxies and their load balancer, if it is not 6443
	OpenPorts []string // between nodes, beside the agent's: tcp/9100

	prebuilt string // see usePrebuilt
	isMirror bool
	foreign  string // see Arm64
}

// clusterYAML is the base of the store's cluster.yaml. Options.Config is appended.
const clusterYAML = `cluster: %s
kubernetes: {version: %s%s}
join: {iamRoles: [%s]}
`

// Extra settings for dual-stack clusters.
const (
	dualNetworks = `, serviceCIDRs: [100.64.0.0/13, "fd00:64::/108"], podCIDRs: [100.96.0.0/11, "fd00:96::/48"]`
	dualNodes    = "node: {ipFamily: dual}\n"
)

// otherPort has what `rekindle convert kops` writes, for a cluster's name and a port.
const otherPort = `, apiEndpoint: "https://api.internal.%s:%d", apiServer: {extraArgs: {secure-port: "%[2]d"}}`

// writeConfig writes cluster.yaml for publishing.
func (o Options) writeConfig() error {
	networks, more := "", o.Config
	if o.Dual {
		networks, more = dualNetworks, dualNodes+more
	}
	if o.Suite {
		more += registryYAML
	}
	if len(o.Addons) > 0 {
		more += addonsYAML
	}
	if o.Versions.Etcd != "" {
		more += "etcd: {version: " + o.Versions.Etcd + "}\n"
	}
	name := cmp.Or(o.Name, region.Cluster)
	if o.APIPort != 0 {
		networks += fmt.Sprintf(otherPort, name, o.APIPort)
	}
	config := fmt.Sprintf(clusterYAML, name, o.Versions.Kubernetes, networks+o.Kubernetes, o.nodeProfile()) + more
	return os.WriteFile(filepath.Join(o.assets(), "cluster.yaml"), []byte(config), 0o644)
}

// nodeProfile returns the minions' instance profile. Karpenter expects the Terraform module's name.
func (o Options) nodeProfile() string {
	if len(o.Addons) == 0 {
		return lab.NodeProfile
	}
	return cmp.Or(o.Name, region.Cluster) + "-minion"
}

// MachineYAML holds settings that these machines need and an AMI does not. Their hosts may use cgroup v1, and forbid lowering OOM scores and
// changing the conntrack limit. kube-proxy before 1.36 insists on changing that limit. They share the host's disk, of which any part may be
// full: with limits in percent, kubelets would evict pods and delete images while gigabytes are free.
const MachineYAML = `kubelet:
  config:
    failCgroupV1: false
    evictionHard: {nodefs.available: 1Gi, imagefs.available: 1Gi}
    imageGCHighThresholdPercent: 100
kubernetes: {proxy: {extraArgs: {conntrack-max-per-core: "0"}}}
containerd:
  config: |
    [plugins.'io.containerd.cri.v1.runtime']
    restrict_oom_score_adj = true
`

// provision turns Debian's tree into the image.
const provision = `dpkg --purge cloud-init containerd runc
dpkg --install /tmp/run/agent/rekindle_*.deb
mkdir -p /lib/modules
cp /tmp/run/containers.service /etc/systemd/system/
systemctl --quiet enable containers.service
mkdir -p /tmp/run/containerd /var/lib/containerd
mount --bind /tmp/run/containerd /var/lib/containerd
rekindle bake --role master,minion,loadbalancer --from dir:///tmp/run/store
umount /var/lib/containerd
rekindle bake --check
`

func (o Options) assets() string  { return cmp.Or(o.Assets, filepath.Join(o.Dir, "assets")) }
func (o Options) layer() string   { return filepath.Join(o.Dir, "image") }
func (o Options) agnhost() string { return filepath.Join(o.Dir, "agnhost") } // holds the tag

// arch returns the GOARCH of the programs and images.
func (o Options) arch() string { return cmp.Or(o.foreign, runtime.GOARCH) }

// image returns the path of an image archive in the assets.
func (o Options) image(name string) string {
	return filepath.Join(o.assets(), "images/linux", o.arch(), name)
}

// containers returns the path of containerd's baked store. It is outside the tree because containerd mounts overlays on it.
func (o Options) containers() string { return filepath.Join(o.Dir, "containerd") }

// Publish builds the programs and publishes them to a store in the run directory. It returns the store's path and the Debian layers,
// uppermost first.
func Publish(ctx context.Context, o Options) (store string, trees []string, err error) {
	if trees, err = Trees(ctx); err != nil {
		return "", nil, err
	}

	gather := fillBuilt
	if o.isMirror {
		gather = fillGathered
	}
	if err := gather(ctx, o, trees); err != nil {
		return "", nil, err
	}
	return o.Store(), trees, o.publish(ctx)
}

func (o Options) publish(ctx context.Context) error {
	target, err := assets.ParseTarget("dir://"+o.Store(), nil)
	if err != nil {
		return err
	}
	_, err = assets.Publish(ctx, assets.PublishOptions{Dir: o.assets(), Target: target, Parallel: 2})
	return err
}

// Store returns the directory that Publish publishes to.
func (o Options) Store() string { return filepath.Join(o.Dir, "store") }

// Trees returns the Debian layers below the machines' image, uppermost first. The first call needs the network.
func Trees(ctx context.Context) ([]string, error) {
	base, err := nspawn.Base(ctx, baseDir)
	if err != nil {
		return nil, err
	}
	tools, err := nspawn.Layer(ctx, base, installed)
	return []string{tools, base}, err
}

// Prepare publishes a store and bakes the machine image from it.
func Prepare(ctx context.Context, o Options) error {
	if err := o.checkAddons(); err != nil {
		return err
	}

	_, trees, err := Publish(ctx, o)
	if err != nil {
		return err
	}
	if err := buildUpstreams(ctx, o, trees); err != nil {
		return err
	}
	repository := filepath.Join(o.Module, "..")
	if o.Next.Kubernetes != "" {
		if _, _, err := Publish(ctx, o.next()); err != nil {
			return err
		}
	}
	if o.Registry {
		if err := mirrorTools(ctx, o); err != nil {
			return err
		}
	}
	if o.Newer != "" {
		if err := newer(ctx, repository, o.Newer, filepath.Join(o.Dir, "newer")); err != nil {
			return err
		}
	}
	if o.Released != "" {
		if err := bakeReleased(ctx, o, trees); err != nil {
			return err
		}
	}
	return bake(ctx, o, repository, trees)
}

// bake packages the agent with a repository's units, and makes the machines' image.
func bake(ctx context.Context, o Options, repository string, trees []string) error {
	if err := region.Pack(ctx, repository, o.Binary, "v0.1.0", filepath.Join(o.Dir, "agent")); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(o.Dir, "containers.service"), []byte(nspawn.ContainersUnit), 0o644); err != nil {
		return err
	}
	fmt.Fprintln(os.Stderr, "baking the machines' image")
	return region.Bake(ctx, region.BakeOptions{Dir: o.Dir, Base: strings.Join(trees, ":"), To: o.layer(), Config: region.ImageYAML + MachineYAML, Script: provision})
}

// newer packages an agent that differs only in its version.
func newer(ctx context.Context, repository, version, dir string) error {
	program := filepath.Join(dir, "rekindle")
	build := exec.CommandContext(ctx, "go", "build", "-trimpath", "-ldflags", "-s -w -X main.version="+version, "-o", program, "./cmd/rekindle")
	build.Dir, build.Env = repository, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("go build: %w\n%s", err, out)
	}
	return region.Pack(ctx, repository, program, version, dir)
}

// NewerDeb returns the path of the package for Options.Newer.
func (o Options) NewerDeb() (string, error) {
	found, err := filepath.Glob(filepath.Join(o.Dir, "newer", "*.deb"))
	if err == nil && len(found) != 1 {
		err = fmt.Errorf("the run has %d newer packages", len(found))
	}
	if err != nil {
		return "", err
	}
	return found[0], nil
}

// installed lists the packages that nodes have on top of the base tree. Container images also take files from them.
const installed = "iptables kmod conntrack ethtool socat curl netcat-openbsd dnsutils busybox-static"
