//go:build kubernetes

package addons

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"rekindle/agent/config"
	"rekindle/agent/controlplane/addons"
	"rekindle/agent/kube"
	"rekindle/agent/status"
	"rekindle/operator/directory/offline"
)

var (
	namespaces  = schema.GroupVersionResource{Version: "v1", Resource: "namespaces"}
	deployments = schema.GroupVersionResource{Group: "apps", Version: "v1", Resource: "deployments"}
	crds        = schema.GroupVersionResource{Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"}
	getOptions  = metav1.GetOptions{}
)

// cluster is an API server and a master's add-on reconciler.
type cluster struct {
	*testing.T
	client *kube.Client
	keeper *addons.Reconciler
}

func newCluster(t *testing.T) *cluster {
	client := serve(t)
	return &cluster{t, client, addons.New(client, slog.New(slog.DiscardHandler))}
}

// round reconciles once and returns the status of each file.
func (c *cluster) round(want addons.Wanted) map[string]status.Addon {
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

func (c *cluster) get(resource schema.GroupVersionResource, namespace, name string) *unstructured.Unstructured {
	c.Helper()
	o, err := c.client.Resource(resource).Namespace(namespace).Get(c.Context(), name, getOptions)
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		c.Fatal(err)
	}
	return o
}

// coreDNS returns the built-in add-on's files from a master's plan.
func coreDNS(t *testing.T) (files []addons.File) {
	t.Helper()
	plan, err := offline.Files{Role: "master", Facts: offline.Example(),
		Layers: []config.Layer{{Name: "test", Data: []byte("cluster: prod\nkubernetes: {version: 1.37.2}\n")}}}.Plan()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range plan.Files {
		if strings.HasPrefix(f.Path, addons.Builtin+"/coredns/") {
			files = append(files, addons.File{Name: f.Path, Text: []byte(f.Content)})
		}
	}
	if len(files) == 0 {
		t.Fatal("the master's plan has no add-ons")
	}
	return files
}

func fine(t *testing.T, report map[string]status.Addon, state string) {
	t.Helper()
	for _, a := range report {
		if a.State != state || a.Error != "" {
			t.Errorf("%+v, want %s", a, state)
		}
	}
}

func TestCoreDNSIsAppliedAndRepaired(t *testing.T) {
	c := newCluster(t)
	want := addons.Wanted{Files: coreDNS(t)}
	fine(t, c.round(want), status.AddonApplied)
	service := c.get(kube.Services, "kube-system", "kube-dns")
	if ip, _, _ := unstructured.NestedString(service.Object, "spec", "clusterIP"); ip != "100.64.0.10" {
		t.Errorf("the Service has address %s", ip)
	}
	before := c.get(deployments, "kube-system", "coredns")
	fine(t, c.round(want), status.AddonApplied)
	if after := c.get(deployments, "kube-system", "coredns"); after.GetResourceVersion() != before.GetResourceVersion() {
		t.Error("a round without a change wrote the Deployment")
	}
	if err := c.client.Delete(t.Context(), deployments, "kube-system", "coredns", kube.OnlyUID(before.GetUID())); err != nil {
		t.Fatal(err)
	}
	fine(t, c.round(want), status.AddonApplied)
	if c.get(deployments, "kube-system", "coredns") == nil {
		t.Error("a Deployment that was deleted by hand is not back")
	}
	// Disabling the add-on removes it.
	c.round(addons.Wanted{})
	if c.get(deployments, "kube-system", "coredns") != nil || c.get(kube.Services, "kube-system", "kube-dns") != nil {
		t.Error("CoreDNS is there although no file has it")
	}
}

// An operator's in-cluster changes are kept, and the agent manages everything else.
func TestCoreDNSKeepsWhatPeopleChanged(t *testing.T) {
	c := newCluster(t)
	want := addons.Wanted{Files: coreDNS(t)}
	c.round(want)
	patch := []byte(`{"data":{"Corefile":".:53 { whoami }"}}`)
	if _, err := c.client.Resource(kube.ConfigMaps).Namespace("kube-system").Patch(t.Context(), "coredns", types.MergePatchType, patch,
		metav1.PatchOptions{FieldManager: "kubectl-edit"}); err != nil {
		t.Fatal(err)
	}
	patch = []byte(`{"spec":{"template":{"spec":{"containers":[{"name":"coredns","image":"mirror/coredns:1"}]}}}}`)
	if _, err := c.client.Resource(deployments).Namespace("kube-system").Patch(t.Context(), "coredns", types.StrategicMergePatchType, patch,
		metav1.PatchOptions{FieldManager: "kubectl-set"}); err != nil {
		t.Fatal(err)
	}
	report := c.round(want)
	fine(t, report, status.AddonApplied)
	corefile, _, _ := unstructured.NestedString(c.get(kube.ConfigMaps, "kube-system", "coredns").Object, "data", "Corefile")
	if corefile != ".:53 { whoami }" {
		t.Errorf("the Corefile is %q again", corefile)
	}
	if note := report[addons.Builtin+"/coredns/config.yaml"].Note; !strings.Contains(note, `.data.Corefile ("kubectl-edit"`) {
		t.Errorf("note %q", note)
	}
	if note := report[addons.Builtin+"/coredns/deployment.yaml"].Note; !strings.Contains(note, `image ("kubectl-set"`) {
		t.Errorf("note %q", note)
	}
}

// A cluster keeps its existing DNS, even if that has a different name.
func TestOthersDNSIsKept(t *testing.T) {
	for name, service := range map[string]string{
		"same name":    `{"apiVersion":"v1","kind":"Service","metadata":{"name":"kube-dns"},"spec":{"ports":[{"port":53}]}}`,
		"same address": `{"apiVersion":"v1","kind":"Service","metadata":{"name":"my-dns"},"spec":{"clusterIP":"100.64.0.10","ports":[{"port":53}]}}`,
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			o := new(unstructured.Unstructured)
			if err := o.UnmarshalJSON([]byte(service)); err != nil {
				t.Fatal(err)
			}
			there, err := c.client.Resource(kube.Services).Namespace("kube-system").Create(t.Context(), o, metav1.CreateOptions{})
			if err != nil {
				t.Fatal(err)
			}
			want := addons.Wanted{Files: coreDNS(t)}
			fine(t, c.round(want), status.AddonKept)
			// The decision is final, so CoreDNS is not installed while an operator replaces their DNS.
			if err := c.client.Delete(t.Context(), kube.Services, "kube-system", o.GetName(), kube.OnlyUID(there.GetUID())); err != nil {
				t.Fatal(err)
			}
			fine(t, c.round(want), status.AddonKept)
			if c.get(deployments, "kube-system", "coredns") != nil {
				t.Error("there are two CoreDNS")
			}
		})
	}
}

func TestTheStoresAddOnsComeAndGo(t *testing.T) {
	c := newCluster(t)
	var want addons.Wanted
	for _, name := range []string{"10-crds/gadgets.yaml", "20-gadgets.yaml", "30-web.yaml"} {
		text, err := os.ReadFile(filepath.Join("testdata", name))
		if err != nil {
			t.Fatal(err)
		}
		want.Files = append(want.Files, addons.File{Name: "addons/" + name, Text: text})
	}
	slices.Reverse(want.Files) // CRDs and namespaces are applied first, regardless of file order
	fine(t, c.round(want), status.AddonApplied)
	gadgets := schema.GroupVersionResource{Group: "example.org", Version: "v1", Resource: "gadgets"}
	if c.get(gadgets, "gadgets", "one") == nil {
		t.Fatal("the object of the new kind is not there")
	}

	// A manual change is reverted, but a replica count set through the scale subresource, as by an autoscaler, is kept.
	scale := []byte(`{"spec":{"replicas":5}}`)
	if _, err := c.client.Resource(deployments).Namespace("gadgets").Patch(t.Context(), "web", types.MergePatchType, scale, metav1.PatchOptions{}, "scale"); err != nil {
		t.Fatal(err)
	}
	image := []byte(`{"spec":{"template":{"spec":{"containers":[{"name":"web","image":"by-hand"}]}}}}`)
	if _, err := c.client.Resource(deployments).Namespace("gadgets").Patch(t.Context(), "web", types.StrategicMergePatchType, image, metav1.PatchOptions{}); err != nil {
		t.Fatal(err)
	}
	fine(t, c.round(want), status.AddonApplied)
	web := c.get(deployments, "gadgets", "web")
	replicas, _, _ := unstructured.NestedInt64(web.Object, "spec", "replicas")
	containers, _, _ := unstructured.NestedSlice(web.Object, "spec", "template", "spec", "containers")
	if is := containers[0].(map[string]any)["image"]; replicas != 5 || is != "web:1" {
		t.Errorf("%d replicas of %s, want the autoscaler's number of the file's image", replicas, is)
	}

	// An unreadable or empty store deletes nothing.
	c.round(addons.Wanted{Partial: errors.New("no answer")})
	if c.get(deployments, "gadgets", "web") == nil {
		t.Fatal("a store that did not answer cost a Deployment")
	}
	// An invalid file deletes nothing either.
	broken := slices.Clone(want.Files)
	broken[0].Text = []byte("apiVersion: apps/v1\nkind: [\n")
	if report := c.round(addons.Wanted{Files: broken}); !strings.Contains(report[broken[0].Name].Error, broken[0].Name+":") || c.get(deployments, "gadgets", "web") == nil {
		t.Errorf("a file with a mistake: %+v", report)
	}
	// Removing a file deletes its objects, except those that hold data.
	none := addons.Wanted{Files: []addons.File{{Name: "addons/none.yaml"}}}
	report := c.round(none)
	if c.get(deployments, "gadgets", "web") != nil || c.get(gadgets, "gadgets", "one") != nil {
		t.Error("objects are there although their file is gone")
	}
	if c.get(kube.ConfigMaps, "gadgets", "kept") == nil {
		t.Error("an annotation did not keep an object")
	}
	if c.get(namespaces, "", "gadgets") == nil || c.get(crds, "", "gadgets.example.org") == nil {
		t.Error("what may hold data went with its file")
	}
	if left := report["addons/10-crds/gadgets.yaml"]; left.State != status.AddonLeft {
		t.Errorf("%+v", left)
	}
	fine(t, c.round(want), status.AddonApplied)
	if c.get(gadgets, "gadgets", "one") == nil {
		t.Error("the files are back, their objects are not")
	}
}
