//go:build kubernetes

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"rekindle/agent/plan/served"
)

func servesOurKinds(ctx context.Context, w *world) error {
	version, errVersion := w.Kubectl(ctx, "get", "nodes", "-o", "jsonpath={.items[0].status.nodeInfo.kubeletVersion}")
	table, err := w.Kubectl(ctx, "api-resources", "--no-headers")
	if err := errors.Join(errVersion, err); err != nil {
		return err
	}

	ours := served.By(version, "").Capabilities()
	for line := range strings.Lines(table) {
		fields := strings.Fields(line)
		kind := fields[len(fields)-3] + "/" + fields[len(fields)-1]
		if !slices.Contains(ours, kind) && !strings.HasPrefix(kind, "metrics.") {
			err = errors.Join(err, fmt.Errorf("charts are not told of %s", kind))
		}
	}
	return err
}

// restless has objects that the cluster deletes or changes. Its arguments are a remark, an image, and the Jobs' text.
const restless = `# %[1]s
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata: {name: injector}
webhooks: [{name: a.example.org, sideEffects: None, admissionReviewVersions: [v1], clientConfig: {caBundle: "", service: {name: a, namespace: a}}}]
---
apiVersion: batch/v1
kind: Job
metadata: {name: fleeting}
spec:
  ttlSecondsAfterFinished: 0
  template: {spec: {restartPolicy: Never, containers: [{name: %[3]s, image: %[2]q, args: [help]}]}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: lasting}
spec:
  template: {spec: {restartPolicy: Never, containers: [{name: %[3]s, image: %[2]q, args: [help]}]}}
`

func resyncsKeepStill(ctx context.Context, w *world) error {
	const webhook, bundle = "mutatingwebhookconfiguration/injector", "Y2E="
	if err := publishRestless(ctx, w, "first", "one", 2); err != nil {
		return err
	}
	_, err := w.Kubectl(ctx, "patch", webhook, "--field-manager=vault-k8s", "--type=json",
		"-p", `[{"op": "add", "path": "/webhooks/0/clientConfig/caBundle", "value": "`+bundle+`"}]`)
	if err := errors.Join(err, publishRestless(ctx, w, "again", "one", 2), publishRestless(ctx, w, "changed", "two", 4)); err != nil {
		return err
	}

	got, err := w.Kubectl(ctx, "get", webhook, "-o", "jsonpath={.webhooks[0].clientConfig.caBundle}")
	if err == nil && got != bundle {
		err = fmt.Errorf("caBundle is %q, want %q", got, bundle)
	}
	return err
}

// publishRestless waits as a pipeline does. Then the Jobs must have run that many times in all.
func publishRestless(ctx context.Context, w *world, remark, text string, runs int) error {
	err := os.WriteFile(filepath.Join(w.Assets, "addons", "restless.yaml"), fmt.Appendf(nil, restless, remark, w.Agnhost(), text), 0o644)
	if err := errors.Join(err, w.Publish(ctx)); err != nil {
		return err
	}
	t := &typist{world: w, ctx: ctx}
	t.follow("guides/addons", "--wait --addons")
	if t.err != nil {
		return t.err
	}
	if got, err := w.Kubectl(ctx, "get", "job", "lasting", "-o", "jsonpath={.spec.template.spec.containers[0].name}"); got != text {
		return errors.Join(err, fmt.Errorf("after the wait the Job has the text %q, want %q", got, text))
	}

	return w.Await(ctx, "the Jobs to end", func(ctx context.Context) error {
		left, errJobs := w.Kubectl(ctx, "get", "jobs", "-o", "name")
		ended, err := w.Kubectl(ctx, "get", "events", "--field-selector=reason=Completed", "-o", "jsonpath={.items[*].involvedObject.uid}")
		if n := len(strings.Fields(ended)); n != runs || strings.Contains(left, "fleeting") {
			return errors.Join(err, errJobs, fmt.Errorf("%d runs, want %d; there are %s", n, runs, left))
		}
		return nil
	})
}
