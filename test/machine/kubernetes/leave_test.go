//go:build kubernetes

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"rekindle/agent/config"
	"rekindle/internal/doctest"
	"rekindle/test/machine/region"
)

// departure follows docs/guides/sleep.md and docs/guides/leave.md.
type departure struct {
	uid, token string // of a Secret, and of a ServiceAccount that may read it
	pki        []byte // the guide's archive
}

// TestMoveOut lets a cluster sleep and wake, and then gives its data and its CAs to kubeadm.
func TestMoveOut(t *testing.T) {
	d := new(departure)
	o := options
	o.Prefixes = 1
	o.Config = "lifecycle: {drain: 30s}\n" // CoreDNS's disruption budget holds the last node for all of that time
	life(t, o, []step{
		{"two nodes are Ready", bootLimit, func(ctx context.Context, w *world) error { return errors.Join(w.Publish(ctx), launch(1, 1)(ctx, w)) }},
		{"it has a shop", 2 * time.Minute, d.openShop},
		{"it sleeps", 5 * time.Minute, fallAsleep},
		{"it wakes with its data", 5 * time.Minute, d.wake},
		{"it sleeps again", 5 * time.Minute, fallAsleep},
		{"kubeadm takes over", 8 * time.Minute, d.handOver},
	})
}

func (d *departure) openShop(ctx context.Context, w *world) error {
	t := &typist{world: w, ctx: ctx}
	t.kubectl("create namespace shop")
	d.uid = t.kubectl("create secret generic db --from-literal=password=hunter2 -o jsonpath={.metadata.uid}")
	t.kubectl("create rolebinding reader --clusterrole edit --serviceaccount shop:default")
	d.token = strings.TrimSpace(t.kubectl("create token default --duration 2h"))
	t.kubectl("create deployment web --image", w.Agnhost(), "--", "/agnhost", "pause")
	t.kubectl("rollout status deployment/web")

	master := w.of("master")[0]
	t.followOn(master, "guides/leave", "-czf")
	var err error
	d.pki, err = os.ReadFile(master.Path("/root/pki.tgz"))
	return errors.Join(t.err, err, w.awaitOverview(ctx, "CONTAINERD"))
}

func (w *world) awaitOverview(ctx context.Context, want string) error {
	var said string
	defer func() { w.Log(said) }()
	return w.Await(ctx, want, func(ctx context.Context) (err error) {
		if said, err = w.Command(ctx, "status", w.Store()); err == nil && !strings.Contains(said, want) {
			err = errors.New(said)
		}
		return err
	})
}

func fallAsleep(ctx context.Context, w *world) error {
	for _, group := range []string{"minion", "master"} {
		err := errors.Join(w.Cloud.SetDesired(group, 0), w.Await(ctx, "an empty group", func(context.Context) error {
			if left := w.Cloud.Group(group).Members; len(left) > 0 {
				return fmt.Errorf("%s has %+v", group, left)
			}
			return nil
		}))
		if err != nil {
			return err
		}
	}
	return w.awaitOverview(ctx, "the store has every write")
}

func (d *departure) wake(ctx context.Context, w *world) error {
	if err := errors.Join(w.Cloud.SetDesired("master", 1), w.Cloud.SetDesired("minion", 1), w.awaitOverview(ctx, "HEALTHY")); err != nil {
		return err
	}
	return d.checkShop(ctx, w)
}

// checkShop reads the Secret with the old token.
func (d *departure) checkShop(ctx context.Context, w *world) error {
	t := &typist{world: w, ctx: ctx}
	t.kubectl("wait --for condition=Ready pod -l app=web --timeout 5s")
	t.equal("the Secret's UID", t.kubectl("--kubeconfig /dev/null --insecure-skip-tls-verify get secret db -o jsonpath={.metadata.uid}",
		"--server", "https://"+w.Front(), "--token", d.token), d.uid)
	return t.err
}

// followOn is follow on any machine, with an administrator's keys.
func (t *typist) followOn(m *region.Machine, page, text string) {
	command, err := doctest.Command(page+".md", text)
	if t.err = cmp.Or(t.err, err); t.err != nil {
		return
	}

	// Machines fail other checks too, and kubeadm takes no name beside "all".
	command = strings.Replace(command, "DirAvailable--var-lib-etcd", "all", 1)

	admin := t.Cloud.AdminCredentials()
	env := fmt.Sprintf("export STORE=%s NAME=%s IP=%s AWS_REGION=%s AWS_ENDPOINT_URL_S3=https://%s AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s; ",
		t.Store(), nodeName(m), m.PrivateIP, t.Cloud.Region(), region.S3Address, admin.AccessKeyID, admin.SecretAccessKey)
	var out string
	out, t.err = m.Run(t.ctx, "sh", "-c", "exec 2>&1; cd /root; "+env+strings.TrimPrefix(command, "sudo "))
	t.Logf("$ %s\n%s", command, out)
}

func (d *departure) handOver(ctx context.Context, w *world) error {
	k := byKubeadm{w.Cluster, options}
	m, err := k.oldMachine(ctx)
	if err != nil {
		return err
	}
	w.Balance(func(other *region.Machine) bool { return other == m })

	configuration, err := k.initConfiguration(ctx, m)
	networks := config.Resolve().Readable.Kubernetes
	configuration = strings.Replace(configuration, "\ndns:", fmt.Sprintf("\nnetworking: {serviceSubnet: %s, podSubnet: %s}\ndns:",
		networks.ServiceCIDRs[0], networks.PodCIDRs[0]), 1)
	err = errors.Join(err, os.WriteFile(m.Path("/root/kubeadm.yaml"), []byte(configuration), 0o600), os.WriteFile(m.Path("/root/pki.tgz"), d.pki, 0o600))

	t := &typist{world: w, ctx: ctx, err: err}
	t.followOn(m, "guides/leave", "-xzf")
	t.followOn(m, "guides/leave", "etcd restore")
	for _, text := range []string{"mv -T", "kubeadm init --config", "delete nodes", "validatingadmission", "deployment/coredns", "phase addon"} {
		t.followOn(m, "guides/leave", text)
	}
	if t.err != nil {
		return t.err
	}

	// The tests' kubeconfig is from before, and stays in use.
	t.kubectl("taint nodes --all node-role.kubernetes.io/control-plane-")
	_, err = w.KubectlInput(ctx, fmt.Sprintf(ownNetwork, k.Agnhost()), "apply", "-f", "-")
	t.kubectl("-n kube-system rollout status deployment/coredns")
	return errors.Join(err, t.err, d.checkShop(ctx, w))
}
