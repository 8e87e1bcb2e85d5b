package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"rekindle/agent/config"
	"rekindle/test/machine/kubernetes/cluster"
	"rekindle/test/machine/region"
)

// This file builds a cluster as kubeadm's manual says. Nothing of the agent runs on its machines.

// installRuntime does what the packages of containerd and the kubelet do. Its arguments are the sandbox image, and the node's address and name.
const installRuntime = `set -e
mkdir -p /etc/containerd /etc/kubernetes/manifests
cat >/etc/containerd/config.toml <<EOF
version = 3
[plugins.'io.containerd.cri.v1.images'.pinned_images]
sandbox = "$1"
[plugins.'io.containerd.cri.v1.runtime']
restrict_oom_score_adj = true
[plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.runc.options]
SystemdCgroup = true
EOF
cat >/etc/systemd/system/containerd.service <<EOF
[Service]
Type=notify
Environment=PATH=/opt/containerd/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin
ExecStart=/opt/containerd/bin/containerd
KillMode=process
Delegate=yes
EOF
cat >/etc/systemd/system/kubelet.service <<EOF
[Unit]
StartLimitIntervalSec=0
[Service]
EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env
ExecStart=/usr/local/bin/kubelet --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf --kubeconfig=/etc/kubernetes/kubelet.conf \
  --config=/var/lib/kubelet/config.yaml --node-ip=$2 \$KUBELET_KUBEADM_ARGS
Restart=always
RestartSec=2
EOF
cat >/etc/kubernetes/encryption.yaml <<EOF
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers:
  - aescbc: {keys: [{name: key1, secret: YSB0ZXN0J3Mga2V5IG9mIHRoaXJ0eS10d28gYnl0ZXM=}]}
  - identity: {}
EOF
echo "$2 $3" >>/etc/hosts
echo nameserver 10.61.0.1 >/etc/kubernetes/resolv.conf
echo 1 >/proc/sys/net/ipv4/ip_forward
systemctl daemon-reload
systemctl start containerd
`

// movedCluster has dots, and its API is on port 443, as with kOps.
const movedCluster = "prod.k8s.local"

// The secrets with which machines join.
const (
	joinToken      = "abcdef.0123456789abcdef"
	certificateKey = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
)

// kubeadmInit takes the node's name, the load balancer, and the versions of Kubernetes, etcd and CoreDNS. The kubelet and kube-proxy have
// the settings that these machines need.
const kubeadmInit = `apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {bindPort: 443}
bootstrapTokens: [{token: ` + joinToken + `}]
certificateKey: ` + certificateKey + `
nodeRegistration: {name: %s, imagePullPolicy: Never, ignorePreflightErrors: [all]}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
clusterName: ` + movedCluster + `
controlPlaneEndpoint: %s
kubernetesVersion: v%s
etcd: {local: {imageTag: %s-0}}
dns: {imageTag: v%s}
apiServer:
  certSANs: [api.example.internal]
  extraArgs: [{name: encryption-provider-config, value: /etc/kubernetes/encryption.yaml}, {name: secure-port, value: "443"}]
  extraVolumes: [{name: encryption, hostPath: /etc/kubernetes/encryption.yaml, mountPath: /etc/kubernetes/encryption.yaml, pathType: File}]
---
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
failCgroupV1: false
failSwapOn: false
evictionHard: {nodefs.available: 1Gi, imagefs.available: 1Gi}
imageGCHighThresholdPercent: 100
resolvConf: /etc/kubernetes/resolv.conf
---
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
conntrack: {maxPerCore: 0}
`

// kubeadmJoin takes the node's name and the load balancer.
const kubeadmJoin = `apiVersion: kubeadm.k8s.io/v1beta4
kind: JoinConfiguration
nodeRegistration: {name: %s, imagePullPolicy: Never, ignorePreflightErrors: [all]}
discovery: {bootstrapToken: {apiServerEndpoint: "%s", token: ` + joinToken + `, unsafeSkipCAVerification: true}}
`

// ownNetwork is the old cluster's pod network: a DaemonSet that gives pods the addresses of their instance's prefix.
const ownNetwork = `apiVersion: apps/v1
kind: DaemonSet
metadata: {name: own-network, namespace: kube-system}
spec:
  selector: {matchLabels: {app: own-network}}
  template:
    metadata: {labels: {app: own-network}}
    spec:
      hostNetwork: true
      tolerations: [{operator: Exists}]
      terminationGracePeriodSeconds: 1
      volumes: [{name: cni, hostPath: {path: /etc/cni/net.d, type: DirectoryOrCreate}}]
      containers:
      - name: install
        image: %s
        volumeMounts: [{name: cni, mountPath: /cni}]
        command:
        - sh
        - -ec
        - |
          token=$(curl -sSf -X PUT -H 'X-aws-ec2-metadata-token-ttl-seconds: 60' http://169.254.169.254/latest/api/token)
          ask() { curl -sSf -H "X-aws-ec2-metadata-token: $token" "http://169.254.169.254/latest/meta-data/$1"; }
          prefix=$(ask "network/interfaces/macs/$(ask mac)/ipv4-prefix")
          echo '{"cniVersion": "1.0.0", "name": "own", "plugins": [{"type": "ptp",
            "ipam": {"type": "host-local", "subnet": "'$prefix'", "routes": [{"dst": "0.0.0.0/0"}]}}]}' >/cni/10-own.conflist
          exec sleep 1000000
`

// byKubeadm is a cluster whose machines kubeadm sets up.
type byKubeadm struct {
	*cluster.Cluster
	options cluster.Options
}

// forKubeadm gives a run kubeadm, and the name and the port of its clusters.
func forKubeadm(o *cluster.Options) { o.Kubeadm, o.Name, o.APIPort = true, movedCluster, 443 }

// nodeName returns the host name that EC2 would give a machine.
func nodeName(m *region.Machine) string {
	return "ip-" + strings.ReplaceAll(m.PrivateIP.String(), ".", "-")
}

// oldMachine launches a machine with containerd, the kubelet and kubeadm.
func (k byKubeadm) oldMachine(ctx context.Context) (*region.Machine, error) {
	m, err := k.LaunchWithoutAgent()
	if err != nil {
		return nil, err
	}
	if err := k.Await(ctx, "its systemd", func(context.Context) error { return m.Up() }); err != nil {
		return nil, err
	}

	sandbox := config.Resolve(config.Layer{Data: []byte("cluster: " + movedCluster)}).Config.Containerd.SandboxImage
	_, err = m.Run(ctx, "sh", "-c", installRuntime, "sh", sandbox, m.PrivateIP.String(), nodeName(m))
	return m, err
}

func kubeadm(ctx context.Context, m *region.Machine, configuration string, args ...string) error {
	if err := os.WriteFile(m.Path("/root/kubeadm.yaml"), []byte(configuration), 0o600); err != nil {
		return err
	}
	_, err := m.Run(ctx, append([]string{"kubeadm", "--config=/root/kubeadm.yaml"}, args...)...)
	return err
}

// initConfiguration returns kubeadm's configuration for the first master.
func (k byKubeadm) initConfiguration(ctx context.Context, m *region.Machine) (string, error) {
	coreDNS, err := m.Run(ctx, "sh", "-c", "/opt/containerd/bin/ctr -n k8s.io images ls -q 2>&1 | grep -om1 'coredns:v[0-9.]*' | cut -dv -f2")
	etcdVersion := cmp.Or(k.options.Versions.Etcd, config.Default().Etcd.Version)
	return fmt.Sprintf(kubeadmInit, nodeName(m), k.Front(), k.options.Versions.Kubernetes, etcdVersion, coreDNS), err
}

// initCluster makes the first master. From then on the tests use the kubeconfig that kubeadm has written.
func (k byKubeadm) initCluster(ctx context.Context, m *region.Machine) error {
	configuration, err := k.initConfiguration(ctx, m)
	if err != nil {
		return err
	}
	if err := kubeadm(ctx, m, configuration, "init", "--upload-certs"); err != nil {
		return err
	}

	admin, err := os.ReadFile(m.Path("/etc/kubernetes/admin.conf"))
	if err = errors.Join(err, os.WriteFile(filepath.Join(k.Dir, "kubeconfig"), admin, 0o600)); err != nil {
		return err
	}
	_, err = k.KubectlInput(ctx, fmt.Sprintf(ownNetwork, k.Agnhost()), "apply", "-f", "-")
	return err
}

func (k byKubeadm) joinCluster(ctx context.Context, m *region.Machine, master bool) error {
	configuration := fmt.Sprintf(kubeadmJoin, nodeName(m), k.Front())
	if master {
		configuration += "controlPlane: {localAPIEndpoint: {bindPort: 443}, certificateKey: " + certificateKey + "}\n"
	}
	return kubeadm(ctx, m, configuration, "join")
}
