package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"rekindle/agent/kube"
	"rekindle/internal/human"
	"rekindle/test/machine/region"
)

// NodesReady returns an error unless exactly want Nodes exist and all are Ready.
func (c *Cluster) NodesReady(ctx context.Context, want int) error {
	client, err := c.Client()
	if err != nil {
		return err
	}
	nodes, err := kube.List[corev1.Node](ctx, client, kube.Nodes, "", metav1.ListOptions{})
	if err != nil {
		return err
	}
	for _, n := range nodes {
		for _, condition := range n.Status.Conditions {
			if condition.Type == corev1.NodeReady && condition.Status != corev1.ConditionTrue {
				return fmt.Errorf("%s: %s", n.Name, condition.Message)
			}
		}
	}
	if len(nodes) != want {
		return fmt.Errorf("%d nodes, not %d", len(nodes), want)
	}
	return nil
}

// ReadyPods returns the Ready pods that match a label selector.
func (c *Cluster) ReadyPods(ctx context.Context, label string) ([]corev1.Pod, error) {
	client, err := c.Client()
	if err != nil {
		return nil, err
	}
	pods, err := kube.List[corev1.Pod](ctx, client, kube.Pods, "default", metav1.ListOptions{LabelSelector: label})
	return Ready(pods), err
}

// Ready filters out the pods that are not Ready.
func Ready(pods []corev1.Pod) []corev1.Pod {
	return slices.DeleteFunc(pods, func(p corev1.Pod) bool {
		return !slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
			return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
		})
	})
}

// Helper scripts for the cluster that `make cluster` boots. Each enters the cluster's network namespace.
const (
	kubectl = `#!/bin/sh
# kubectl as the cluster's administrator.
exec nsenter --net=/proc/$(cat %s)/ns/net %s --kubeconfig=%s "$@"
`
	clusterStatus = `#!/bin/sh
# status [FLAG...]: the whole cluster, as rekindle status STORE shows it.
exec nsenter --net=/proc/$(cat %s)/ns/net env AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s AWS_ENDPOINT_URL=%s \
  %s status %s --region %s --endpoint %s --path-style "$@"
`
	curl = `#!/bin/sh
# curl from within the VPC, where the names of load balancers are known.
exec nsenter --target $(cat %s) --net --mount --wd="$PWD" /usr/bin/curl "$@"
`
	terminate = `#!/bin/sh
# terminate INSTANCE...: has EC2 terminate instances, with their disks. Their groups launch others.
set -eu
for instance; do
  nsenter --net=/proc/$(cat %s)/ns/net curl --silent --show-error --fail --aws-sigv4 aws:amz:%s:ec2 --user %s:%s \
    --data "Action=TerminateInstances&Version=2016-11-15&InstanceId.1=$instance" --output /dev/null %s
  echo "$instance is terminated"
done
`
	publish = `#!/bin/sh
# publish: publishes what is in assets, cluster.yaml among it. Running nodes take up what changed.
exec nsenter --net=/proc/$(cat %[2]s)/ns/net env AWS_ACCESS_KEY_ID=%[3]s AWS_SECRET_ACCESS_KEY=%[4]s AWS_EC2_METADATA_DISABLED=true \
  %[5]s publish %[1]s %[6]s --region %[7]s --endpoint %[8]s --path-style "$@"
`
	rollout = `#!/bin/sh
# rollout VERB [ARGUMENT...]: rekindle rollout, for this cluster's store.
verb=${1:-status}
[ $# = 0 ] || shift
exec nsenter --net=/proc/$(cat %s)/ns/net env AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s AWS_EC2_METADATA_DISABLED=true \
  %s rollout "$verb" %s --region %s --endpoint %s --path-style "$@"
`
	laptop = `#!/bin/sh
# rekindle COMMAND...: a command for this cluster's store, such as history or undelete, as on an operator's laptop.
exec nsenter --net=/proc/$(cat %s)/ns/net env AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s AWS_EC2_METADATA_DISABLED=true \
  AWS_ENDPOINT_URL=%s KUBECONFIG=%s REKINDLE_STORE=%s %s "$@" --region %s --endpoint %s --path-style
`
	desk = `#!/bin/sh
# desk COMMAND...: runs a command, such as rekindle mirror, where the projects of the add-ons can be reached.
exec nsenter --net=/proc/$(cat %s)/ns/net env %s "$@"
`
	on = `#!/bin/sh
# on INSTANCE COMMAND...: runs a command on a machine, such as rekindle status.
set -eu
[ $# -gt 0 ] || { echo "usage: $0 INSTANCE COMMAND..." >&2; exit 2; }
instance=$1
shift
for pid in $(pgrep -x systemd); do
  grep -q "machine-$instance" /proc/$pid/cgroup && exec env -i PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root TERM="${TERM:-dumb}" \
    nsenter --target "$pid" --mount --uts --ipc --net --pid "$@"
done
echo "no machine $instance runs: kubectl get nodes shows them" >&2
exit 1
`
)

// Tools writes the helper scripts to dir, kubectl last.
func (c *Cluster) Tools(dir string) error {
	config, err := c.Kubeconfig()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	assets := filepath.Join(dir, "assets")
	if err := os.Remove(assets); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.Symlink(c.Assets, assets); err != nil {
		return err
	}
	pid, admin := region.PIDFile(c.Dir), c.Cloud.AdminCredentials()
	for _, tool := range []struct{ name, text string }{
		{"terminate", fmt.Sprintf(terminate, pid, c.Cloud.Region(), admin.AccessKeyID, admin.SecretAccessKey, c.API())},
		{"publish", fmt.Sprintf(publish, c.Assets, pid, admin.AccessKeyID, admin.SecretAccessKey, c.Binary, region.Store, c.Cloud.Region(), c.S3.URL())},
		{"rollout", fmt.Sprintf(rollout, pid, admin.AccessKeyID, admin.SecretAccessKey, c.Binary, region.Store, c.Cloud.Region(), c.S3.URL())},
		{"status", fmt.Sprintf(clusterStatus, pid, admin.AccessKeyID, admin.SecretAccessKey, c.API(), c.Binary, region.Store, c.Cloud.Region(), c.S3.URL())},
		{"rekindle", fmt.Sprintf(laptop, pid, admin.AccessKeyID, admin.SecretAccessKey, c.API(), config, region.Store, c.Binary, c.Cloud.Region(), c.S3.URL())},
		{"curl", fmt.Sprintf(curl, pid)},
		{"desk", fmt.Sprintf(desk, pid, human.ShellWords(c.DeskEnv()...))},
		{"on", on},
		{"kubectl", fmt.Sprintf(kubectl, pid, filepath.Join(c.programs, "kubectl"), config)},
	} {
		if err := os.WriteFile(filepath.Join(dir, tool.name), []byte(tool.text), 0o755); err != nil {
			return err
		}
	}
	return nil
}
