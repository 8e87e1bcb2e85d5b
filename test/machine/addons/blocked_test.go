//go:build kubernetes

package addons

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"rekindle/agent/controlplane/addons"
	"rekindle/agent/kube"
	"rekindle/agent/status"
)

var webhooks = schema.GroupVersionResource{
	Group: "admissionregistration.k8s.io", Version: "v1", Resource: "validatingwebhookconfigurations",
}

const narrowed = "namespaceSelector: {matchLabels: {policy: enforced}}"

// webhook returns a dead webhook for a resource: its Service does not exist.
func webhook(resource, more string) string {
	return `{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {name: policy},
  webhooks: [{name: policy.example.org, admissionReviewVersions: [v1], sideEffects: None, failurePolicy: Fail,
  clientConfig: {service: {namespace: default, name: missing}},
  rules: [{apiGroups: ["*"], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [` + resource + `]}], ` + more + "}]}"
}

// policy returns a policy for ConfigMaps, and its binding.
func policy(expression string) string {
	const head = "apiVersion: admissionregistration.k8s.io/v1, metadata: {name: policy}"
	return `{` + head + `, kind: ValidatingAdmissionPolicy, spec: {validations: [{expression: "` + expression + `"}],
  matchConstraints: {resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: ["*"], resources: [configmaps]}]}}}
---
{` + head + `, kind: ValidatingAdmissionPolicyBinding, spec: {policyName: policy, validationActions: [Deny]}}`
}

// block publishes a webhook or a policy, and waits until it keeps an object from being created.
func (c *cluster) block(blocker string, resource schema.GroupVersionResource, kind string) {
	c.Helper()
	_, _ = c.keeper.Round(c.Context(), published(blocker)) // it may already block the end of this round

	probe := c.parse(fmt.Sprintf("{apiVersion: %s, kind: %s, metadata: {name: probe}}", resource.GroupVersion(), kind))
	c.await("the API to be blocked", func(ctx context.Context) error {
		options := metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}}
		if _, err := c.client.Resource(resource).Namespace(addons.Namespace).Create(ctx, probe, options); err == nil {
			return errors.New("the probe passes")
		}
		return nil
	})
}

// Each correction has a new object, so the inventory has to be written.
func blockerIsCorrected(c *cluster) {
	for i, test := range []struct{ blocker, correction string }{
		{webhook("configmaps", ""), ""},
		{webhook("configmaps", ""), webhook("configmaps", narrowed)},
		{policy("false"), ""},
		{policy("false"), policy("true")},
	} {
		c.block(test.blocker, kube.ConfigMaps, "ConfigMap")

		name := fmt.Sprint("new-", i)
		c.apply(account(name), settings(name), test.correction)
		c.hasAccount(name, true)
		c.apply()
	}
}

// The webhook stays as it is, so the inventory cannot be written until the new pods answer.
func podsAreRepaired(c *cluster) {
	version := func(name string) string {
		pods := workload("Deployment", "policy", "", "args: ["+name+"]")
		return settings(name) + "\n---\n" + pods + "\n---\n" + webhook("configmaps", "")
	}
	c.block(version("broken"), kube.ConfigMaps, "ConfigMap")

	_, err := c.keeper.Round(c.Context(), published(version("repaired")))
	if spec := fmt.Sprint(c.get(deployments, "default", "policy")); !strings.Contains(spec, "repaired") {
		c.Errorf("got %s and the error %v, want the repaired Deployment", spec, err)
	}
}

func leaseIsUnblocked(c *cluster) {
	c.block(webhook("leases", ""), kube.Leases, "Lease")
	ctx, cancel := context.WithTimeout(c.Context(), 30*time.Second)
	defer cancel()

	var last error
	unblock := func(err error) { last = errors.Join(err, c.keeper.Unblock(ctx, published(), err)) }
	kube.Campaign(ctx, c.client, "test", "master", unblock, func(context.Context) { cancel() })

	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		c.Errorf("no master got the lease: %v", last)
	}
}

// These are the steps of docs/guides/troubleshoot.md.
func firstAidStays(c *cluster) {
	dead := webhook("configmaps", "")
	c.block(dead, kube.ConfigMaps, "ConfigMap")
	c.patch(webhooks, "", "policy", `{"metadata": {"annotations": {"rekindle/suspend": "true"}}}`)
	c.patch(webhooks, "", "policy", `[{"op": "replace", "path": "/webhooks/0/failurePolicy", "value": "Ignore"}]`)

	hasPolicy := func(want string) {
		all, _, _ := unstructured.NestedSlice(c.get(webhooks, "", "policy").Object, "webhooks")
		if got := all[0].(map[string]any)["failurePolicy"]; got != want {
			c.Errorf("got the failurePolicy %s, want %s", got, want)
		}
	}
	c.await("the first aid to work", func(ctx context.Context) error {
		_, err := c.keeper.Round(ctx, published(dead))
		return err
	})
	if a := c.round(published(dead))[appFile]; a.State != status.AddonSuspended {
		c.Errorf("got %+v, want it suspended", a)
	}
	hasPolicy("Ignore")

	c.patch(webhooks, "", "policy", `{"metadata": {"annotations": null}}`)
	c.apply(webhook("configmaps", narrowed))
	hasPolicy("Fail")
}
