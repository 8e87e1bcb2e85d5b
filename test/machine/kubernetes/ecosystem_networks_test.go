//go:build kubernetes

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"rekindle/test/machine/kubernetes/cluster"
	"rekindle/test/machine/nspawn"
	"rekindle/test/storm/witness"
)

// withoutEnvoy turns off the parts of Cilium that cannot be built: Envoy, and certgen, whose module is not available. Its capabilities are
// the chart's without SYS_RESOURCE, which some hosts lack.
const withoutEnvoy = `envoy: {enabled: false}
l7Proxy: false
hubble: {tls: {enabled: false}}
securityContext:
  capabilities:
    ciliumAgent: [CHOWN, KILL, NET_ADMIN, NET_RAW, IPC_LOCK, SYS_MODULE, SYS_ADMIN, DAC_OVERRIDE, FOWNER, SETGID, SETUID, SYSLOG]
    cleanCiliumState: [NET_ADMIN, SYS_MODULE, SYS_ADMIN]
`

// forCilium gives a machine a BPF file system, as systemd does outside containers. It also hides a setting that Cilium would change for
// the whole host, and that only a reboot undoes.
const forCilium = `[Service]
ExecStart=/bin/sh -ec 'mount -o remount,rw /sys; mkdir -p /sys/fs/bpf; mount -t bpf bpf /sys/fs/bpf; mount --make-rshared /sys'
ExecStart=/bin/sh -ec 'cd /proc/sys/kernel; cp unprivileged_bpf_disabled /run/; mount --bind /run/unprivileged_bpf_disabled unprivileged_bpf_disabled'
[Install]
RequiredBy=sysinit.target
`

const withoutProxy = ", proxy: {disabled: true}"

// usersOf returns a cluster's witnesses. Without kube-proxy, only the processes in a machine's cgroup reach a Service, so a pod visits it.
func (w *world) usersOf(o cluster.Options) witness.Options {
	if !strings.Contains(o.Kubernetes, withoutProxy) {
		return w.Users()
	}

	users := w.Outsiders()
	users.Checks = []witness.Check{{Name: cluster.ByName, Pause: 2 * time.Second, Do: func(ctx context.Context) error {
		_, err := w.inClient(ctx, "curl", "-sSf", "-m", "5", "http://steady/hostname")
		return err
	}}}
	return users
}

// quickTrials shortens the wait for a bad publication's refusal.
const quickTrials = "timeouts: {unit: 3m}\n"

func withCilium(o *cluster.Options) {
	o.Config += quickTrials + "network: {mode: none}\n"
	o.OpenPorts = []string{"icmp/8", "tcp/4240", "tcp/4244", "udp/8472"} // the module's "cilium"
	o.Machine = func(m *nspawn.Options) error {
		m.Files["/etc/systemd/system/containers.service.d/cilium.conf"] = forCilium
		m.Files["/etc/systemd/system/containerd.service.d/cilium.conf"] = "[Unit]\nRequires=containers.service\n"
		return nil
	}
}

var (
	ciliumRow = addon{
		project: "cilium",
		cluster: withCilium,
		scenes: func(o cluster.Options) []step {
			return networkScenes(o, 1, recipe("00-cilium", withoutEnvoy, "helm.yaml", "values.yaml"), policySteps...)
		},
	}
	ciliumAloneRow = addon{
		project: "cilium",
		cluster: func(o *cluster.Options) {
			withCilium(o)
			o.Kubernetes += withoutProxy
		},
		scenes: func(o cluster.Options) []step {
			return networkScenes(o, 3, recipe("00-cilium", withoutEnvoy, "helm.yaml", "values.yaml", "values-proxy.yaml"), policySteps...)
		},
	}
	vpcCNIRow = addon{
		project: "vpc-cni",
		cluster: func(o *cluster.Options) { o.Config, o.Cards = o.Config+quickTrials+"node: {eniPods: true}\n", true },
		scenes: func(o cluster.Options) []step {
			return networkScenes(o, 1, recipe("00-vpc-cni", "", "helm.yaml", "values.yaml"),
				step{"pods of further interfaces answer", 5 * time.Minute, fillInterfaces},
				step{"AmazonEKS_CNI_Policy allows its calls", time.Minute, withinCNIPolicy})
		},
	}
)

// networkScenes are those of another project's pod network, which is published before the first boot.
func networkScenes(o cluster.Options, masters int, publish func(context.Context, *world) error, own ...step) []step {
	return slices.Concat([]step{
		{"the manual's recipe is published", 10 * time.Minute, publish},
		{"the nodes are Ready", 10 * time.Minute, launch(masters, 2)},
		{"a Deployment of six serves", 5 * time.Minute, deploy},
		{"pods find Services by name", 2 * time.Minute, names},
		{"pods cannot ask the metadata service", time.Minute, metadata},
		{"the probe's pods pass", 2 * probeLimit, probed},
		{"a good publication reaches all nodes", 15 * time.Minute, func(ctx context.Context, w *world) error {
			if err := w.Change(ctx, o, "kubelet: {config: {containerLogMaxFiles: 4}}\n"); err != nil {
				return err
			}
			said, err := w.Rollout(ctx, "status", "--wait")
			w.Log("\n" + said)
			return err
		}},
		{"a bad one is refused after one node", 15 * time.Minute, func(ctx context.Context, w *world) error {
			return w.refuses(ctx, o, mistake{config: wrongPluginDir, says: "new pod.*failed to find plugin"})
		}},
		{"all masters are lost", 10 * time.Minute, replaces("master", masters)},
		{"new pods find Services by name", 5 * time.Minute, func(ctx context.Context, w *world) error {
			if _, err := w.Kubectl(ctx, "delete", "deployment", "web", "client", "--cascade=foreground"); err != nil {
				return err
			}
			return errors.Join(deploy(ctx, w), names(ctx, w))
		}},
	}, own, []step{
		{"the cluster is HEALTHY", 5 * time.Minute, func(ctx context.Context, w *world) error { return w.settlesAt(ctx, masters+2) }},
	})
}

// recipe publishes an add-on with files of the manual, and with more values.
func recipe(dir, values string, files ...string) func(context.Context, *world) error {
	return func(ctx context.Context, w *world) error {
		manual, err := os.ReadFile(filepath.Join(options.Module, "../docs/reference/addons.md"))
		to := filepath.Join(w.Assets, "addons", dir)
		if err := errors.Join(err, os.MkdirAll(to, 0o755)); err != nil {
			return err
		}

		for _, name := range files {
			block := regexp.MustCompile("(?s)# addons/" + dir + "/" + name + "\n.*?```").Find(manual)
			if block == nil {
				return fmt.Errorf("the manual has no addons/%s/%s", dir, name)
			}
			err = errors.Join(err, os.WriteFile(filepath.Join(to, name), block[:len(block)-len("```")], 0o644))
		}
		if values != "" {
			err = errors.Join(err, os.WriteFile(filepath.Join(to, "values-test.yaml"), []byte(values), 0o644))
		}
		if err != nil {
			return err
		}
		return w.gatherAndPublish(ctx)
	}
}

// fillInterfaces starts more pods than the minions' first interfaces have addresses for, and calls each from another.
func fillInterfaces(ctx context.Context, w *world) error {
	const replicas = 22
	if _, err := w.Kubectl(ctx, "scale", "deployment/web", fmt.Sprint("--replicas=", replicas)); err != nil {
		return err
	}
	if _, err := w.Kubectl(ctx, "rollout", "status", "deployment/web"); err != nil {
		return err
	}
	addresses, err := w.Kubectl(ctx, "get", "pods", "-l", "app=web", "-o", "jsonpath={.items[*].status.podIP}")
	if err != nil {
		return err
	}

	w.Log("they have", addresses)
	said, err := w.inClient(ctx, "sh", "-c", "for a in "+addresses+"; do curl -sS -m 5 $a:8080/hostname; echo; done")
	if got := strings.Count(said, "web-"); err == nil && got != replicas {
		err = fmt.Errorf("%d pods answer, want %d", got, replicas)
	}
	return err
}

// cniPolicy has the actions of EC2 that the plugin's own manual allows. It uses the nodes' roles, which the agents need too.
var cniPolicy = strings.Fields(`AssignPrivateIpAddresses AttachNetworkInterface CreateNetworkInterface CreateTags DeleteNetworkInterface
	DescribeInstances DescribeInstanceTypes DescribeNetworkInterfaces DescribeSecurityGroups DescribeSubnets DescribeTags
	DetachNetworkInterface ModifyNetworkInterfaceAttribute UnassignPrivateIpAddresses`)

func withinCNIPolicy(_ context.Context, w *world) error {
	var called []string
	for _, r := range w.Cloud.Requests() {
		if r.Service == "ec2" && r.Instance != "" && !strings.Contains(r.UserAgent, "rekindle/") {
			called = append(called, r.Action)
		}
	}

	slices.Sort(called)
	called = slices.Compact(called)
	w.Log("it has called", called)
	if !slices.Contains(called, "AttachNetworkInterface") || slices.ContainsFunc(called, func(a string) bool { return !slices.Contains(cniPolicy, a) }) {
		return fmt.Errorf("want AttachNetworkInterface, and only %v", cniPolicy)
	}
	return nil
}
