//go:build kubernetes

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"rekindle/agent/status/reasons"
)

// servingAddon is an add-on whose DaemonSet serves the witnesses' visitor. Its arguments are a version,
// which is also in the selector, and an image.
const servingAddon = `{apiVersion: v1, kind: ServiceAccount, metadata: {name: net-%[1]s}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: net}, data: {version: %[1]s}}
---
apiVersion: v1
kind: Service
metadata: {name: steady}
spec: {selector: {app: net, version: %[1]s}, ports: [{port: 80, targetPort: 8080}]}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: net}
spec:
  selector: {matchLabels: {app: net, version: %[1]s}}
  template:
    metadata: {labels: {app: net, version: %[1]s}}
    spec:
      serviceAccountName: net-%[1]s
      terminationGracePeriodSeconds: 1
      containers:
      - name: net
        image: %[2]s
        args: [netexec, --http-port=8080]
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, failureThreshold: 30}
`

// TestRefusedAddon upgrades a DaemonSet under traffic to a selector that the API server refuses, and
// then follows the remedy that the status prints.
func TestRefusedAddon(t *testing.T) {
	life(t, options, []step{
		{"two nodes are Ready", bootLimit, launch(1, 1)},
		{"the add-on serves", 3 * time.Minute, func(ctx context.Context, w *world) error {
			return errors.Join(w.publishServing(ctx, "v1"), w.awaitServing(ctx, "v1"))
		}},
		{"a refused upgrade changes nothing", 4 * time.Minute, unnoticed(refuseUpgrade)},
		{"a pod of the old version is replaced", 2 * time.Minute, func(ctx context.Context, w *world) error {
			_, err := w.Kubectl(ctx, "delete", "pods", "--selector=app=net")
			return errors.Join(err, w.awaitServing(ctx, "v1"))
		}},
		{"the printed remedy completes the upgrade", 4 * time.Minute, replaceRefused},
		{"a Deployment of six serves", 2 * time.Minute, deploy},
		{"the cluster is HEALTHY", 2 * time.Minute, func(ctx context.Context, w *world) error { return w.settlesAt(ctx, 2) }},
	})
}

func (w *world) publishServing(ctx context.Context, version string) error {
	text := fmt.Appendf(nil, servingAddon, version, w.Agnhost())
	if err := os.WriteFile(filepath.Join(w.Assets, "addons", "net.yaml"), text, 0o644); err != nil {
		return err
	}
	return w.Publish(ctx)
}

// awaitServing waits until a pod of a version is ready, and only that version's account is left.
func (w *world) awaitServing(ctx context.Context, version string) error {
	return w.Await(ctx, "the add-on in "+version, func(ctx context.Context) error {
		ready, errPods := w.ReadyPods(ctx, "app=net,version="+version)
		accounts, err := w.Kubectl(ctx, "get", "serviceaccounts", "-o", "jsonpath={.items[*].metadata.name}")
		if len(ready) == 0 || accounts != "default net-"+version {
			return errors.Join(errPods, err, fmt.Errorf("%d pods are ready, and the accounts are %s", len(ready), accounts))
		}
		return nil
	})
}

func refuseUpgrade(ctx context.Context, w *world) error {
	versions := func() (string, error) {
		return w.Kubectl(ctx, "get", "serviceaccounts,configmaps,services,daemonsets", "-o",
			`jsonpath={range .items[*]}{.kind}/{.metadata.name}@{.metadata.resourceVersion} {end}`)
	}
	before, err := versions()
	if err := errors.Join(err, w.publishServing(ctx, "v2")); err != nil {
		return err
	}

	err = w.Await(ctx, "a status that is not HEALTHY", func(ctx context.Context) error {
		said, err := w.Command(ctx, "status", w.Store())
		if !strings.Contains(said, "DEGRADED") || !strings.Contains(said, "spec.selector cannot change") {
			return errors.Join(err, errors.New(said))
		}
		w.Log("\n" + said)
		return nil
	})
	if err != nil {
		return err
	}

	if after, err := versions(); after != before {
		return errors.Join(err, fmt.Errorf("got the objects %s, want %s", after, before))
	}
	return w.podTokenWorks(ctx)
}

// podTokenWorks asks the API server from the add-on's running pod, with that pod's token.
func (w *world) podTokenWorks(ctx context.Context) error {
	const ask = `cd /var/run/secrets/kubernetes.io/serviceaccount &&
		curl -sSf -m 10 --cacert ca.crt -H "Authorization: Bearer $(cat token)" https://$KUBERNETES_SERVICE_HOST/api`
	_, err := w.Kubectl(ctx, "exec", "daemonset/net", "--", "sh", "-c", ask)
	return err
}

func replaceRefused(ctx context.Context, w *world) error {
	warned := strings.Join(w.warned(reasons.AddonFailed), "\n")
	command := regexp.MustCompile("`kubectl (.*?)`").FindStringSubmatch(warned)
	if command == nil {
		return fmt.Errorf("got the warnings %q, want a command in them", warned)
	}

	if _, err := w.Kubectl(ctx, strings.Fields(command[1])...); err != nil {
		return err
	}
	if err := w.awaitServing(ctx, "v2"); err != nil {
		return err
	}
	return w.podTokenWorks(ctx)
}
