//go:build kubernetes

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"rekindle/test/machine/region"
)

// fromNothing runs a new user's last steps from an empty directory to a working kubectl, and logs every command with its duration.
func fromNothing(ctx context.Context, w *world, mirrored time.Duration) error {
	file, start := filepath.Join(w.TempDir(), "config"), time.Now()
	if err := w.kubeconfig(ctx, "--user", "alice", "--group", "system:masters", "--to", file); err != nil {
		return err
	}
	access := time.Since(start)
	var out []byte
	if err := w.Await(ctx, "the API server's pod", func(ctx context.Context) (err error) { // its kubelet may list it after the Node is Ready
		out, err = exec.CommandContext(ctx, filepath.Join(w.Programs(), "kubectl"), "--kubeconfig="+file, "get", "pods", "--all-namespaces").CombinedOutput()
		if err == nil && !strings.Contains(string(out), "kube-apiserver-") {
			err = errors.New("there is no API server")
		}
		return err
	}); err != nil {
		return fmt.Errorf("%w:\n%s", err, out)
	}
	seconds := func(d time.Duration) string { return fmt.Sprintf("%5.1f s", d.Seconds()) }
	w.Logf("measured: %s after an empty directory:\n%s  rekindle mirror assets\n%s  rekindle publish assets %s\n%s  (Auto Scaling launches three instances)\n"+
		"%s  rekindle kubeconfig %s --user alice --group system:masters --to config\n$ kubectl --kubeconfig config get pods --all-namespaces\n%s",
		seconds(time.Since(start)+mirrored+w.Published+w.booted), seconds(mirrored), seconds(w.Published), region.Store, seconds(w.booted), seconds(access), region.Store, out)
	return nil
}

// people checks that users outside the cluster can get access from the store alone, with the permissions of their groups.
func people(ctx context.Context, w *world) error {
	administrator, alice := filepath.Join(w.TempDir(), "config"), filepath.Join(w.TempDir(), "alice")
	if err := w.kubeconfig(ctx, "--to", administrator); err != nil {
		return err
	}
	if err := w.kubeconfig(ctx, "--user", "alice", "--group", "developers", "--life", "10m", "--to", alice); err != nil {
		return err
	}
	as := func(config, want string, args ...string) error {
		cmd := exec.CommandContext(ctx, filepath.Join(w.Programs(), "kubectl"), append([]string{"--kubeconfig=" + config}, args...)...)
		cmd.Env = w.administrator() // credentials for the AWS CLI
		out, err := cmd.CombinedOutput()
		if !strings.Contains(string(out), want) {
			return fmt.Errorf("kubectl %s: not %q: %s, %w", strings.Join(args, " "), want, out, err)
		}
		return nil
	}
	if err := as(administrator, "rolebinding.rbac.authorization.k8s.io/developers created",
		"create", "rolebinding", "developers", "--clusterrole=view", "--group=developers"); err != nil {
		return err
	}
	if err := as(alice, "web-", "get", "pods"); err != nil {
		return err
	}
	if err := as(alice, `User "alice" cannot list resource "secrets"`, "get", "secrets"); err != nil {
		return err
	}
	byIAM := filepath.Join(w.TempDir(), "iam")
	if err := w.kubeconfig(ctx, "--iam", "--to", byIAM); err != nil {
		return err
	}
	if err := as(byIAM, "web-", "get", "pods"); err != nil {
		return err
	}
	return as(byIAM, `User "carol" cannot list resource "secrets"`, "get", "secrets")
}

// access maps the region's IAM administrator to the user carol, who has no certificate, and assigns IAM roles to pods.
const access = `access:
  iam: [{arn: "arn:aws-cn:iam::123456789012:user/admin", user: carol, groups: [developers]}]
  pods:
  - {serviceAccount: default/reader, role: "arn:aws-cn:iam::123456789012:role/reader"}
  - {serviceAccount: default/guest, role: "arn:aws-cn:iam::123456789012:role/locked"}
`

// kubeconfig runs `rekindle kubeconfig` as an account administrator.
func (w *world) kubeconfig(ctx context.Context, flags ...string) error {
	cmd := exec.CommandContext(ctx, w.Binary, append([]string{"kubeconfig", region.Store, "--region", w.Cloud.Region(), "--endpoint", w.S3.URL(), "--path-style"},
		flags...)...)
	cmd.Env = w.administrator()
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("rekindle kubeconfig: %w: %s", err, out)
	}
	return nil
}

// administrator returns an environment with the account administrator's credentials.
func (w *world) administrator() []string {
	admin := w.Cloud.AdminCredentials()
	return append(os.Environ(), "AWS_ACCESS_KEY_ID="+admin.AccessKeyID, "AWS_SECRET_ACCESS_KEY="+admin.SecretAccessKey, "AWS_EC2_METADATA_DISABLED=true")
}
