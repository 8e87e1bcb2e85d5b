package addons

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"rekindle/agent/kube"
	"rekindle/agent/kube/kubetest"
	"rekindle/agent/status"
)

var deployments = schema.GroupVersionResource{Group: "apps", Version: "v1", Resource: "deployments"}

// cluster is an API server in memory, and the master that applies add-ons to it.
type cluster struct {
	*testing.T
	server *kubetest.Server
	client *kube.Client
	keeper *Reconciler
}

// inCluster runs a test in a synctest bubble, because a round waits up to ten seconds.
func inCluster(t *testing.T, test func(c *cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		server, client := kubetest.New(t)
		test(&cluster{t, server, client, New(client, slog.New(slog.DiscardHandler))})
	})
}

// files builds a Wanted from pairs of file name and content.
func files(all ...string) (want Wanted) {
	for pair := range slices.Chunk(all, 2) {
		want.Files = append(want.Files, File{Name: pair[0], Text: []byte(pair[1])})
	}
	return want
}

func (c *cluster) round(want Wanted) map[string]status.Addon {
	c.Helper()
	report, err := c.keeper.Round(c.Context(), want)
	if err != nil {
		c.Fatal(err)
	}
	all := map[string]status.Addon{}
	for _, a := range report {
		all[a.File] = a
	}
	return all
}

// has checks that each object exists, or is absent if its path starts with "!".
func (c *cluster) has(all ...string) {
	c.Helper()
	for _, at := range all {
		at, gone := strings.CutPrefix(at, "!")
		if c.server.Has(at) == gone {
			c.Errorf("%s: there is %t", at, !gone)
		}
	}
}

// edit changes a field as a person or a controller does, with a merge patch.
func (c *cluster) edit(of schema.GroupVersionResource, name, patch, manager string, below ...string) {
	c.Helper()
	if _, err := c.client.Resource(of).Namespace("default").Patch(c.Context(), name, types.MergePatchType, []byte(patch),
		metav1.PatchOptions{FieldManager: manager}, below...); err != nil {
		c.Fatal(err)
	}
}

func (c *cluster) field(of schema.GroupVersionResource, name string, path ...string) any {
	c.Helper()
	o, err := c.client.Resource(of).Namespace("default").Get(c.Context(), name, metav1.GetOptions{})
	if err != nil {
		c.Fatal(err)
	}
	value, _, _ := unstructured.NestedFieldNoCopy(o.Object, path...)
	return value
}

func configMap(name string) string {
	return "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: " + name + "}\ndata: {key: file}\n---\n"
}

const (
	gadget = "apiVersion: example.org/v1\nkind: Gadget\nmetadata: {name: one, namespace: gadgets}\n"
	space  = "apiVersion: v1\nkind: Namespace\nmetadata: {name: gadgets}\n"
	crd    = `apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: gadgets.example.org}
spec: {group: example.org, scope: Namespaced, names: {kind: Gadget, plural: gadgets}, versions: [{name: v1}]}
`
	gadgetAt   = "apis/example.org/v1/namespaces/gadgets/gadgets/one"
	configMaps = "api/v1/namespaces/default/configmaps/"
)

func TestKindsAndNamespacesComeFirst(t *testing.T) {
	inCluster(t, func(c *cluster) {
		began := time.Now()
		for file, a := range c.round(files("addons/1.yaml", gadget, "addons/2.yaml", crd, "addons/3.yaml", space)) {
			if a.State != status.AddonApplied || a.Objects != 1 {
				t.Errorf("%s: %+v", file, a)
			}
		}
		c.has(gadgetAt)
		if time.Since(began) > 0 {
			t.Error("the gadget was tried before its kind")
		}
	})
}

func TestARoundWaitsForWhatComesMeanwhile(t *testing.T) {
	inCluster(t, func(c *cluster) {
		want := files("addons/gadget.yaml", "# a gadget\n"+gadget, "addons/map.yaml", configMap("a"))
		began := time.Now()
		if a := c.round(want)["addons/gadget.yaml"]; a.State != status.AddonFailed || !strings.HasPrefix(a.Error, "addons/gadget.yaml:2: Gadget gadgets/one: ") {
			t.Errorf("%+v", a)
		}
		if took := time.Since(began); took < dependencyTimeout || took > dependencyTimeout+time.Second {
			t.Errorf("the round waited for %s", took)
		}
		c.has(configMaps + "a")
		time.AfterFunc(3*time.Second, func() {
			c.server.Put(t, "apis/apiextensions.k8s.io/v1/customresourcedefinitions/gadgets.example.org", map[string]any{"spec": map[string]any{
				"group": "example.org", "scope": "Namespaced", "names": map[string]any{"kind": "Gadget", "plural": "gadgets"}, "versions": []any{map[string]any{"name": "v1"}}}})
			c.server.Put(t, "api/v1/namespaces/gadgets", map[string]any{})
		})
		if a := c.round(want)["addons/gadget.yaml"]; a.State != status.AddonApplied {
			t.Errorf("%+v", a)
		}
	})
}

func TestOneBadObjectStopsNoOtherAddon(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.server.Refuse(func(r *http.Request) int {
			if strings.HasSuffix(r.URL.Path, "/bad") {
				return http.StatusUnprocessableEntity
			}
			return 0
		})
		report := c.round(files("addons/a.yaml", configMap("one")+configMap("bad")+configMap("two"), "addons/b.yaml", "kind: [\n", "addons/c.yaml", configMap("three")))
		c.has("!"+configMaps+"one", "!"+configMaps+"two", configMaps+"three", "!"+configMaps+"bad")
		for file, prefix := range map[string]string{"addons/a.yaml": "addons/a.yaml:6: ConfigMap default/bad: ", "addons/b.yaml": "addons/b.yaml:"} {
			if a := report[file]; a.State != status.AddonFailed || !strings.HasPrefix(a.Error, prefix) {
				t.Errorf("%+v, want an error that begins with %s", a, prefix)
			}
		}
		if a := report["addons/c.yaml"]; a.State != status.AddonApplied {
			t.Errorf("%+v", a)
		}
	})
}

func TestFilesThatAreGoneTakeTheirObjectsAlong(t *testing.T) {
	inCluster(t, func(c *cluster) {
		kept := strings.Replace(configMap("kept"), "{name: kept}", `{name: kept, annotations: {rekindle/keep: "true"}}`, 1)
		both := files("addons/a.yaml", configMap("a"), "addons/b.yaml", configMap("b")+kept+configMap("theirs")+space)
		c.round(both)
		c.server.Put(t, configMaps+"foreign", map[string]any{})
		if err := c.client.Delete(c.Context(), kube.ConfigMaps, "default", "theirs", metav1.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		c.server.Put(t, configMaps+"theirs", map[string]any{}) // someone else recreated the object
		everything := []string{configMaps + "a", configMaps + "b", configMaps + "kept", configMaps + "theirs", configMaps + "foreign", "api/v1/namespaces/gadgets"}

		for _, partial := range []error{errors.New("no answer"), ErrNone} {
			report := c.round(Wanted{Partial: partial})
			if a := report["addons/a.yaml"]; a.State != status.AddonLeft || !strings.Contains(a.Note, partial.Error()) {
				t.Errorf("%+v", a)
			}
			if told := report[StoreDir].Error != ""; told == errors.Is(partial, ErrNone) {
				t.Errorf("%v is told as a failure: %v", partial, told)
			}
			c.has(everything...)
		}
		broken := files("addons/a.yaml", configMap("a"), "addons/b.yaml", "kind: [\n")
		c.round(broken)
		c.has(everything...)

		report := c.round(files("addons/a.yaml", configMap("a")))
		c.has(configMaps+"a", "!"+configMaps+"b", configMaps+"kept", configMaps+"theirs", configMaps+"foreign", "api/v1/namespaces/gadgets")
		if a := report["addons/b.yaml"]; a.State != status.AddonLeft || !strings.Contains(a.Note, "Namespace gadgets stays") {
			t.Errorf("%+v", a)
		}
	})
}

const web = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web}\nspec: {replicas: 2, paused: true}\n"

func TestWhoseFieldsStay(t *testing.T) {
	inCluster(t, func(c *cluster) {
		want := files(Builtin+"/dns/map.yaml", configMap("dns"), "addons/map.yaml", configMap("a"), "addons/web.yaml", web)
		c.round(want)
		c.edit(kube.ConfigMaps, "dns", `{"data":{"key":"mine"}}`, "kubectl-edit")
		c.edit(kube.ConfigMaps, "a", `{"data":{"key":"mine","other":"mine"}}`, "kubectl-edit")
		c.edit(deployments, "web", `{"spec":{"replicas":5}}`, "autoscaler", "scale")
		c.edit(deployments, "web", `{"spec":{"paused":false}}`, "kubectl-edit")
		report := c.round(want)
		for _, test := range []struct{ is, want any }{
			{c.field(kube.ConfigMaps, "dns", "data", "key"), "mine"}, // users may override built-in add-ons
			{c.field(kube.ConfigMaps, "a", "data", "key"), "file"},   // add-ons from the store overwrite edits
			{c.field(kube.ConfigMaps, "a", "data", "other"), "mine"},
			{c.field(deployments, "web", "spec", "replicas"), int64(5)},
			{c.field(deployments, "web", "spec", "paused"), true},
		} {
			if test.is != test.want {
				t.Errorf("%v, want %v", test.is, test.want)
			}
		}
		if note := report[Builtin+"/dns/map.yaml"].Note; !strings.Contains(note, `others set .data.key ("kubectl-edit"`) {
			t.Errorf("note %q", note)
		}
	})
}

func TestOthersDNSIsKept(t *testing.T) {
	dns := files(Builtin+"/coredns/service.yaml", "apiVersion: v1\nkind: Service\nmetadata: {name: kube-dns, namespace: kube-system}\nspec: {clusterIPs: [100.64.0.10]}\n",
		Builtin+"/coredns/config.yaml", configMap("dns"))
	for _, name := range []string{"kube-dns", "my-dns"} {
		inCluster(t, func(c *cluster) {
			theirs := "api/v1/namespaces/kube-system/services/" + name
			c.server.Put(t, theirs, map[string]any{"spec": map[string]any{"clusterIPs": []string{"100.64.0.10"}}})
			for range 2 {
				for file, a := range c.round(dns) {
					if a.State != status.AddonKept || !strings.Contains(a.Note, "already") {
						t.Errorf("%s: %+v", file, a)
					}
				}
				c.has("!" + configMaps + "dns")
				if c.server.Has(theirs) { // the decision holds while the user replaces the Service
					if err := c.client.Delete(c.Context(), kube.Services, "kube-system", name, metav1.DeleteOptions{}); err != nil {
						t.Fatal(err)
					}
				}
			}
			c.forget("builtin.coredns")
			c.round(dns)
			c.has(configMaps+"dns", "api/v1/namespaces/kube-system/services/kube-dns")
		})
	}
}

// forget removes a key from the inventory, following the documented procedure.
func (c *cluster) forget(key string) { c.record(`{"data":{"` + key + `":null}}`) }

func (c *cluster) record(patch string) {
	c.Helper()
	if _, err := c.client.Resource(kube.ConfigMaps).Namespace(Namespace).Patch(c.Context(), "rekindle-addons", types.MergePatchType, []byte(patch), metav1.PatchOptions{}); err != nil {
		c.Fatal(err)
	}
}

func TestAnotherMasterEndsTheRound(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.round(files("addons/a.yaml", configMap("a")))
		c.server.Refuse(func(r *http.Request) int {
			if r.Method == http.MethodPut { // the other master wrote first
				return http.StatusConflict
			}
			return 0
		})
		if _, err := c.keeper.Round(c.Context(), files("addons/b.yaml", configMap("b"))); !errors.Is(err, errOvertaken) && !apierrors.IsConflict(err) {
			t.Errorf("%v", err)
		}
		c.has(configMaps+"a", "!"+configMaps+"b")
	})
}

// A request that the API server never answers does not block the round, neither while checking for an existing add-on nor while pruning.
func TestUnansweredReadEndsTheRound(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.round(files("addons/a.yaml", configMap("stuck")))
		c.server.Refuse(func(r *http.Request) int {
			if r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, "/stuck") {
				<-r.Context().Done()
			}
			return 0
		})
		for name, want := range map[string]Wanted{
			"pruning":  files("addons/a.yaml", ""),
			"checking": files(Builtin+"/dns/a.yaml", "apiVersion: v1\nkind: Service\nmetadata: {name: stuck, namespace: default}\n"),
		} {
			ctx, cancel := context.WithTimeout(c.Context(), time.Minute)
			report, err := c.keeper.Round(ctx, want)
			if ctx.Err() != nil || err == nil && report[0].Error == "" {
				c.Errorf("%s: round %+v, error %v, context %v", name, report, err, ctx.Err())
			}
			cancel()
		}
	})
}
