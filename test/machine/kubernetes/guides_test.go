//go:build kubernetes

package main

import (
	"context"
	"fmt"
	"strings"

	"rekindle/internal/doctest"
	"rekindle/test/machine/kubernetes/cluster"
	"rekindle/test/machine/region"
)

// follow runs a command of the manual on the master, where the shell is root's.
func (t *typist) follow(page, text string, want ...string) {
	command, err := doctest.Command(page+".md", text)
	if err != nil {
		t.Fatal(err)
	}
	env := fmt.Sprintf("export STORE=%s AWS_REGION=%s AWS_ENDPOINT_URL=https://%s AWS_ENDPOINT_URL_S3=https://%s; ",
		t.Store(), t.Cloud.Region(), region.S3Address.Prev(), region.S3Address)
	t.shell(env+strings.TrimPrefix(command, "sudo "), want...)
}

// readCrashLog follows docs/guides/logs.md while the only API server crashes, and after its master has gone back.
func readCrashLog(ctx context.Context, w *world) error {
	if _, err := w.Rollout(ctx, "status", "--wait"); err != nil {
		return err
	}
	loop, err := doctest.Command("guides/logs.md", "cp -ru")
	if err != nil {
		return err
	}

	const flag = "max-requests-inflight"
	o := options
	o.Kubernetes += cluster.WrongAPIFlag
	w.Region.Force = true
	t := &typist{world: w, ctx: ctx, err: w.Change(ctx, o, "")}

	t.shell("systemd-run " + strings.TrimPrefix(loop, "sudo "))
	t.shell(`until grep -qs 'invalid argument "many"' /var/log/pods/*apiserver*/*/*.log; do sleep 0.5; done`)
	t.follow("guides/logs", "tail -v", flag)
	t.follow("guides/logs", "-u kubelet", `kubelet\[`)
	t.follow("guides/logs", "rekindle support", "read it before you send it")
	t.shell("tar -xzOf rekindle-*.tar.gz --wildcards '*kube-apiserver*' | grep 'invalid argument'", flag)

	t.shell("until ! grep -q many /etc/kubernetes/manifests/kube-apiserver.yaml; do sleep 1; done")
	t.kubectl("get --raw /readyz")
	t.follow("guides/logs", "-p err", flag)
	t.shell("grep -r 'invalid argument' /root/kube-system_kube-apiserver-*", flag)
	t.follow("guides/logs", "audit.log", `"auditID"`)
	return t.err
}
