//go:build kubernetes

package addons

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/yaml"

	"rekindle/agent/controlplane/addons"
	"rekindle/agent/kube"
	"rekindle/agent/status"
	"rekindle/test/storm/witness/wait"
)

var (
	accounts   = schema.GroupVersionResource{Version: "v1", Resource: "serviceaccounts"}
	daemonSets = schema.GroupVersionResource{Group: "apps", Version: "v1", Resource: "daemonsets"}
)

const appFile = "addons/app.yaml"

// TestChanges runs its cases on one API server. Each starts without add-ons.
func TestChanges(t *testing.T) {
	client := serve(t)
	for _, test := range []struct {
		name string
		run  func(*cluster)
	}{
		{"a refused upgrade changes nothing, and its remedies work", refusedSelector},
		{"a refused upgrade with a CRD changes nothing", refusedBesideCRD},
		{"a CRD and its objects change together", crdChanges},
		{"what a dry run cannot see is no refusal", unseenByDryRun},
		{"a field goes whoever set it first", fieldGoes},
		{"a key goes when it leaves stringData", secretKeyGoes},
		{"an object with only a name is removed", onlyAName},
		{"an object is removed although its version is gone", versionIsGone},
		{"a workload can leave the strategy RollingUpdate", strategyChanges},
		{"the preview knows the immutable fields", immutableFields},
		{"a webhook or a policy does not block its correction", blockerIsCorrected},
		{"a webhook does not block the repair of its pods", podsAreRepaired},
		{"a webhook does not block the lease for ever", leaseIsUnblocked},
		{"first aid stays while an add-on is suspended", firstAidStays},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := &cluster{t, client, addons.New(client, slog.New(slog.DiscardHandler))}
			test.run(c)
			c.round(published())
		})
	}
}

// published returns a store whose only file has these objects.
func published(objects ...string) addons.Wanted {
	text := strings.Join(objects, "\n---\n")
	return addons.Wanted{Files: []addons.File{{Name: appFile, Text: []byte(text)}}}
}

// apply publishes objects, which must not fail.
func (c *cluster) apply(objects ...string) {
	c.Helper()
	if a := c.round(published(objects...))[appFile]; a.Error != "" {
		c.Errorf("got %+v, want no error", a)
	}
}

// refuse publishes objects, which must fail with a text.
func (c *cluster) refuse(text string, objects ...string) {
	c.Helper()
	if a := c.round(published(objects...))[appFile]; a.State != status.AddonFailed || !strings.Contains(a.Error, text) {
		c.Errorf("got %+v, want a failure with %q", a, text)
	}
}

func account(name string) string {
	return "{apiVersion: v1, kind: ServiceAccount, metadata: {name: " + name + ", labels: {app: app}}}"
}

func settings(value string) string {
	return "{apiVersion: v1, kind: ConfigMap, metadata: {name: settings}, data: {value: " + value + "}}"
}

// workload returns a workload with more fields in its spec and in its container.
func workload(kind, name, spec, container string) string {
	return fmt.Sprintf(`{apiVersion: apps/v1, kind: %s, metadata: {name: %s}, spec: {selector: {matchLabels: {app: web}},
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: "web:1", %s}]}}, %s}}`,
		kind, name, container, spec)
}

func network(name, version string) string {
	return strings.ReplaceAll(workload("DaemonSet", name, "", ""), "app: web", "app: "+version)
}

// definition returns a CRD whose objects have some fields, in the versions v1beta1 and v1.
func definition(kind, fields string) string {
	schema := "schema: {openAPIV3Schema: {type: object, properties: {" + fields + "}}}"
	return fmt.Sprintf(`{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition,
  metadata: {name: %[2]ss.example.org}, spec: {group: example.org, scope: Namespaced, names: {kind: %[1]s, plural: %[2]ss},
  versions: [{name: v1beta1, served: true, storage: false, %[3]s}, {name: v1, served: true, storage: true, %[3]s}]}}`,
		kind, strings.ToLower(kind), schema)
}

func custom(kind, namespace, fields string) string {
	return fmt.Sprintf("{apiVersion: example.org/v1, kind: %s, metadata: {name: one, namespace: %s}, %s}", kind, namespace, fields)
}

func (c *cluster) parse(text string) *unstructured.Unstructured {
	c.Helper()
	o := new(unstructured.Unstructured)
	if err := yaml.Unmarshal([]byte(text), &o.Object); err != nil {
		c.Fatal(err)
	}
	return o
}

func (c *cluster) must(_ any, err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *cluster) patch(of schema.GroupVersionResource, namespace, name, patch string, below ...string) {
	c.Helper()
	kind := types.MergePatchType
	if strings.HasPrefix(patch, "[") {
		kind = types.JSONPatchType
	}
	options := metav1.PatchOptions{FieldManager: "kubectl-patch"}
	c.must(c.client.Resource(of).Namespace(namespace).Patch(c.Context(), name, kind, []byte(patch), options, below...))
}

// await repeats try until it succeeds.
func (c *cluster) await(what string, try func(context.Context) error) {
	c.Helper()
	ctx, cancel := context.WithTimeout(c.Context(), 30*time.Second)
	defer cancel()

	if err := wait.For(ctx, what, func() error { return try(ctx) }); err != nil {
		c.Fatal(err)
	}
}

// versions returns the resource versions of the objects that these tests' add-ons may have.
func (c *cluster) versions() map[string]string {
	c.Helper()
	all := map[string]string{}
	for _, of := range []schema.GroupVersionResource{accounts, daemonSets, kube.ConfigMaps, namespaces, crds, webhooks} {
		list, err := c.client.Resource(of).List(c.Context(), metav1.ListOptions{})
		c.must(list, err)

		for _, o := range list.Items {
			if o.GetNamespace() != addons.Namespace {
				all[of.Resource+"/"+o.GetName()] = o.GetResourceVersion()
			}
		}
	}
	return all
}

func (c *cluster) unchangedSince(before map[string]string) {
	c.Helper()
	if after := c.versions(); !maps.Equal(before, after) {
		c.Errorf("got the objects %v, want %v", after, before)
	}
}

// rollOut reports that all pods of a DaemonSet are new and available, as its controller does.
func (c *cluster) rollOut(name string) {
	c.Helper()
	c.patch(daemonSets, "default", name, fmt.Sprintf(`{"status": {"observedGeneration": %d, "desiredNumberScheduled": 1,
		"currentNumberScheduled": 1, "updatedNumberScheduled": 1, "numberAvailable": 1}}`,
		c.get(daemonSets, "default", name).GetGeneration()), "status")
}

func (c *cluster) hasAccount(name string, want bool) {
	c.Helper()
	if got := c.get(accounts, "default", name) != nil; got != want {
		c.Errorf("the account %s exists: got %t, want %t", name, got, want)
	}
}

// A token is valid only for as long as the account with its UID exists.
func refusedSelector(c *cluster) {
	c.apply(account("a"), settings("a"), network("network", "a"), webhook("secrets", ""))
	before := c.versions()

	next := []string{account("b"), settings("b"), network("network", "b")}
	c.refuse("kubectl -n default delete daemonset.apps network", next...)
	c.unchangedSince(before)

	c.must(nil, c.client.Delete(c.Context(), daemonSets, "default", "network", metav1.DeleteOptions{}))
	c.apply(next...)
	c.hasAccount("a", true)
	c.rollOut("network")
	c.apply(next...)
	c.hasAccount("a", false)

	renamed := []string{account("c"), settings("c"), network("renamed", "c")}
	c.apply(renamed...)
	c.hasAccount("b", true)
	c.rollOut("renamed")
	c.apply(renamed...)
	c.hasAccount("b", false)
}

func refusedBesideCRD(c *cluster) {
	const one, two = "size: {type: integer}", "size: {type: integer}, colour: {type: string}"
	c.apply(definition("Widget", one), custom("Widget", "default", "size: 1"), settings("a"), network("network", "a"))
	before := c.versions()

	c.refuse("spec.selector", definition("Widget", two), custom("Widget", "default", "colour: red"),
		definition("Novelty", one), custom("Novelty", "unborn", "size: 1"), settings("b"), network("network", "b"))
	c.unchangedSince(before)

	// Only the new namespace and the new CRD let the API server see this mistake.
	c.refuse("Novelty born/one", definition("Widget", two), custom("Widget", "default", "colour: red"),
		definition("Novelty", one), custom("Novelty", "born", "size: large"), settings("b"), network("network", "a"))
	after := c.versions()
	for _, added := range []string{"namespaces/born", "customresourcedefinitions/noveltys.example.org"} {
		before[added] = after[added]
	}
	c.unchangedSince(before)
}

func crdChanges(c *cluster) {
	c.apply(definition("Gizmo", "size: {type: integer}"), custom("Gizmo", "default", "size: 1"))
	c.apply(definition("Gizmo", "colour: {type: string}"), custom("Gizmo", "default", "colour: red"),
		definition("Sprocket", "size: {type: integer}"), custom("Sprocket", "sprockets", "size: 1"))
}

func unseenByDryRun(c *cluster) {
	const pod = `spec: {restartPolicy: Never, serviceAccountName: %[1]s, containers: [{name: %[1]s, image: job}]}`
	version := func(name string) []string {
		return []string{
			settings(name), account(name),
			fmt.Sprintf(`{apiVersion: v1, kind: Pod, metadata: {name: %[1]s}, `+pod+`}`, name),
			fmt.Sprintf(`{apiVersion: batch/v1, kind: Job, metadata: {name: migrate, annotations: {helm.sh/hook: post-upgrade}},
  spec: {template: {`+pod+`}}}`, name),
		}
	}

	// The second upgrade meets the first one's Job, whose template is immutable.
	for _, name := range []string{"first", "second", "third"} {
		c.apply(version(name)...)
		c.hasAccount(name, true)
	}
}

func fieldGoes(c *cluster) {
	const (
		kept    = `env: [{name: MODE, value: a}]`
		removed = `env: [{name: MODE, value: a}, {name: DEBUG, value: "1"}], securityContext: {runAsUser: 0},
  livenessProbe: {httpGet: {port: 80}}`
	)
	for _, tool := range []string{"helm", "kubectl-client-side-apply", "argocd-controller", "server-side"} {
		theirs := c.parse(workload("Deployment", tool, "replicas: 5", removed))
		in := c.client.Resource(deployments).Namespace("default")
		if tool == "server-side" {
			c.must(in.Apply(c.Context(), tool, theirs, metav1.ApplyOptions{FieldManager: tool}))
		} else {
			c.must(in.Create(c.Context(), theirs, metav1.CreateOptions{FieldManager: tool}))
		}

		c.apply(workload("Deployment", tool, "", removed))
		c.apply(workload("Deployment", tool, "", kept))

		spec := fmt.Sprint(c.get(deployments, "default", tool).Object["spec"])
		for text, want := range map[string]bool{
			"MODE": true, "replicas:5": true, "DEBUG": false, "runAsUser": false, "livenessProbe": false,
		} {
			if strings.Contains(spec, text) != want {
				c.Errorf("after %s: got %s; want %s in it: %t", tool, spec, text, want)
			}
		}
	}
}

func secretKeyGoes(c *cluster) {
	const secret = "{apiVersion: v1, kind: Secret, metadata: {name: logins}, stringData: {%s}}"
	c.apply(fmt.Sprintf(secret, "alice: a, bob: b"))
	c.apply(fmt.Sprintf(secret, "alice: a"))

	if got := fmt.Sprint(c.get(kube.Secrets, "default", "logins").Object["data"]); got != "map[alice:YQ==]" {
		c.Errorf("got %s, want only the key alice", got)
	}
}

// The API server records no field manager for an apply that has no fields.
func onlyAName(c *cluster) {
	c.apply("{apiVersion: v1, kind: ServiceAccount, metadata: {name: plain}}",
		"{apiVersion: v1, kind: ServiceAccount, metadata: {name: blank, labels: {}, annotations: null}, secrets: []}")
	c.hasAccount("plain", true)

	c.apply()
	c.hasAccount("plain", false)
	c.hasAccount("blank", false)
}

// An operator's upgrade moves its kind from v1beta1 to v1. The inventory still has the old version, and
// so has the cache of the master that applied it.
func versionIsGone(c *cluster) {
	for _, kind := range []string{"Cached", "Uncached"} {
		plural := strings.ToLower(kind) + "s"
		old := schema.GroupVersionResource{Group: "example.org", Version: "v1beta1", Resource: plural}
		c.must(c.client.Resource(crds).Create(c.Context(), c.parse(definition(kind, "size: {type: integer}")), metav1.CreateOptions{}))
		c.await("the kind", func(ctx context.Context) error {
			_, _, err := c.client.Find(ctx, old.GroupVersion().WithKind(kind))
			return err
		})
		c.apply(strings.Replace(custom(kind, "default", "size: 1"), "/v1", "/v1beta1", 1))

		c.patch(crds, "", plural+".example.org", `[{"op": "replace", "path": "/spec/versions/0/served", "value": false}]`)
		c.await("only v1", func(ctx context.Context) error {
			_, _, err := c.client.Find(ctx, old.GroupVersion().WithKind(kind))
			if err == nil || c.get(old, "default", "one") != nil {
				return fmt.Errorf("%s is still served", old)
			}
			return nil
		})

		if kind == "Uncached" {
			c.keeper = addons.New(c.client, slog.New(slog.DiscardHandler))
		}
		c.apply()
		if c.get(old.GroupResource().WithVersion("v1"), "default", "one") != nil {
			c.Errorf("the %s object is there although no file has it", kind)
		}
	}
}

// The API server fills in rollingUpdate, and forbids that field beside another type.
func strategyChanges(c *cluster) {
	for kind, strategy := range map[string]string{
		"Deployment": "strategy: {type: Recreate}", "StatefulSet": "updateStrategy: {type: OnDelete}",
	} {
		resource := deployments.GroupVersion().WithResource(strings.ToLower(kind) + "s")
		c.apply(workload(kind, "web", "", ""))
		before := c.get(resource, "default", "web").GetResourceVersion()

		c.refuse("imagePullPolicy", workload(kind, "web", strategy, "imagePullPolicy: Sometimes"))
		if after := c.get(resource, "default", "web").GetResourceVersion(); after != before {
			c.Errorf("a refused change has written the %s", kind)
		}

		c.apply(workload(kind, "web", strategy, ""))
		if spec := fmt.Sprint(c.get(resource, "default", "web").Object["spec"]); strings.Contains(spec, "ollingUpdate") {
			c.Errorf("got %s, want %s", spec, strategy)
		}
	}
}
