package undelete

import (
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/yaml"

	"rekindle/operator/history/objects"
)

func parse(t *testing.T, text string) *unstructured.Unstructured {
	t.Helper()
	if text == "" {
		return nil
	}
	o := new(unstructured.Unstructured)
	if err := yaml.Unmarshal([]byte(text), &o.Object); err != nil {
		t.Fatal(err)
	}
	if o.GetUID() == "" {
		o.SetUID("old")
	}
	return o
}

// planFor returns the steps after that of the namespace.
func planFor(t *testing.T, o *Object, disks map[string]*Object) Plan {
	t.Helper()
	root := &Object{Ref: namespaceOf(o.Ref), Stored: parse(t, "{}")}
	plan, err := Make(&Facts{Root: root.Ref, Objects: []*Object{o, root}, Volumes: disks}, nil)
	if err != nil || plan[0].Object != root {
		t.Fatalf("plan %v, error %v; want the namespace first", plan, err)
	}
	return plan[1:]
}

func TestWhatReturns(t *testing.T) {
	const (
		owned   = "metadata: {ownerReferences: [{apiVersion: apps/v1, kind: Deployment, controller: true}]}"
		deleted = "metadata: {deletionTimestamp: '2027-01-01T00:00:00Z'}"
	)
	for _, c := range []struct {
		object, was, is string
		want            Action
	}{
		{object: "deployments/a", was: "{}", want: Create},
		{object: "deployments/a", was: "{}", is: "{}", want: Keep},
		{object: "deployments/a", was: "{}", is: deleted, want: Cannot},
		{object: "deployments/a", was: "{}", is: "metadata: {labels: {" + Label + ": old}}", want: Finish},
		{object: "deployments/a", was: deleted, want: Skip},
		{object: "replicasets/a", was: owned, want: Skip},
		{object: "secrets/a", was: owned, want: Create},
		{object: "pods/a", was: "status: {phase: Running}", want: Create},
		{object: "pods/a", was: "status: {phase: Succeeded}", want: Skip},
		{object: "jobs/a", was: "status: {conditions: [{type: Suspended, status: 'True'}]}", want: Create},
		{object: "jobs/a", was: "status: {conditions: [{type: Failed, status: 'True'}]}", want: Skip},
		{object: "restores.example.com/a", was: "status: {phase: Completed}", want: Skip},
		{object: claims + "/a", was: "spec: {volumeName: old}", is: "spec: {volumeName: empty}", want: Cannot},
		{object: "serviceaccounts/default", was: "{}", want: Skip},
		{object: "serviceaccounts/default", was: "imagePullSecrets: [{name: a}]", want: Amend},
	} {
		ref, _ := objects.ParseArgs([]string{c.object}, "shop")
		s := planFor(t, &Object{Ref: ref, Stored: parse(t, c.was), Live: parse(t, c.is)}, nil)[0]
		if s.Action != c.want {
			t.Errorf("%+v: got %s", c, s.Action)
		}
		if s.New != nil && (s.New.GetUID() != "" || s.New.GetOwnerReferences() != nil) {
			t.Errorf("%+v: it is created with old UIDs: %v", c, s.New)
		}
	}
}

func TestOnlyItsMakerIsTrustedWithAnObject(t *testing.T) {
	const (
		owner = `"f:metadata": {"f:ownerReferences": {'k:{"uid":"o"}': {}}}`
		one   = `"f:spec": {"f:a": {}}`
		three = `"f:spec": {"f:b": {}, "f:c": {}, "f:d": {}}`
	)
	by := func(manager, how string, fields ...string) string {
		return fmt.Sprintf("{manager: %s, %s, fieldsV1: {%s}},", manager, how, strings.Join(fields, ", "))
	}
	const update, apply = "operation: Update", "operation: Apply"

	for _, c := range []struct {
		name, managers string
		want           Action
	}{
		{"made", by("operator", update, owner, three), Skip},
		{"made, and edited", by("operator", update, owner, three) + by("kubectl-edit", update, one), Skip},
		{"made, and scaled", by("operator", apply, owner, one) + by("hpa", update+", subresource: scale", three), Skip},
		{"made, with another's status", by("operator", update, owner, one) + by("other", apply, `"f:status": {"f:a": {}}`), Skip},
		{"adopted", by("kubectl", update, three) + by("operator", update, owner), Create},
		{"adopted, and changed", by("helm", update, three) + by("operator", update, owner, one), Create},
		{"applied, adopted and filled in", by("kubectl", apply, one) + by("operator", update, owner, three), Create},
		{"created, adopted and filled in", by("kubectl", update, `"f:spec": {".": {}}`) + by("operator", update, owner, three), Create},
		{"without content", by("operator", update, owner), Create},
		{"without a record", "", Create},
	} {
		was := parse(t, "metadata: {ownerReferences: [{apiVersion: example.com/v1, uid: o, controller: true}], managedFields: ["+c.managers+"]}")
		for _, kind := range []string{"statefulsets", "planes.example.com"} {
			o := &Object{Ref: objects.Ref{Type: kind, Namespace: "shop", Name: "a"}, Stored: was}
			if got := planFor(t, o, nil)[0].Action; got != c.want {
				t.Errorf("%s, %s: got %s, want %s", kind, c.name, got, c.want)
			}
		}
	}
}

func TestAClaimGetsOnlyItsOwnVolume(t *testing.T) {
	volume := func(policy, claim string) string {
		return fmt.Sprintf("spec: {persistentVolumeReclaimPolicy: %s, claimRef: {namespace: shop, %s}}", policy, claim)
	}
	retained, doomed := volume("Retain", "name: data, uid: old"), volume("Delete", "name: data, uid: old")

	for _, c := range []struct{ was, is, want string }{
		{was: retained, is: retained, want: "reserve create disk"},
		{was: doomed, is: retained, want: "reserve create disk"},
		{was: retained, is: volume("Retain", "name: data"), want: "create disk"},
		{was: retained, is: volume("Retain", "name: other, uid: new"), want: "cannot create disk"},
		{was: retained, want: "create create disk"},
		{was: doomed, is: doomed, want: "cannot create disk"},
		{was: doomed, want: "cannot create "},
	} {
		claim := &Object{Ref: objects.Ref{Type: claims, Namespace: "shop", Name: "data"}, Stored: parse(t, "spec: {volumeName: disk}")}
		disk := &Object{Ref: objects.Ref{Type: volumes, Name: "disk"}, Stored: parse(t, c.was), Live: parse(t, c.is)}
		plan := planFor(t, claim, map[string]*Object{"disk": disk})

		var got strings.Builder
		for _, s := range plan {
			fmt.Fprint(&got, s.Action, " ")
		}
		got.WriteString(objects.Text(plan[len(plan)-1].New, "spec", "volumeName"))
		if got.String() != c.want {
			t.Errorf("%+v: got %q", c, &got)
		}
	}
}

func TestWorkloadsWaitForTheirData(t *testing.T) {
	database := &Object{Ref: objects.Ref{Type: "databases.example.com", Namespace: "shop", Name: "db"}, Stored: parse(t, "{}")}
	secret := &Object{Ref: objects.Ref{Type: objects.Secrets, Namespace: "shop", Name: "login"}, Problem: "it is encrypted"}

	for _, f := range []*Facts{
		{Root: database.Ref, Objects: []*Object{database, secret}},
		{Root: database.Ref, Objects: []*Object{database}, Unread: []objects.Ref{secret.Ref}},
	} {
		for want, skip := range map[Action][]objects.Ref{Cannot: nil, Create: {{Type: objects.Secrets}}} {
			if plan, err := Make(f, skip); err != nil || plan[len(plan)-1].Action != want {
				t.Errorf("with --skip %v: plan %v, error %v; want %s", skip, plan, err, want)
			}
		}
	}
}

// The store lacks a deletion for up to two seconds, and the one before it has older data.
func TestAnOutdatedStateIsNotCreated(t *testing.T) {
	for is, refused := range map[string]bool{"": true, "metadata: {uid: second}": false, "metadata: {uid: third}": true} {
		o := &Object{Ref: objects.Ref{Type: "configmaps", Namespace: "shop", Name: "a"}, Stored: parse(t, "{}"), Live: parse(t, is)}
		f := &Facts{Root: o.Ref, Objects: []*Object{o}}
		f.Deletion.Again.Revision, f.Deletion.UID = 7, "second"
		if _, err := Make(f, nil); (err != nil) != refused {
			t.Errorf("the cluster has %q: got %v, want a refusal: %t", is, err, refused)
		}
	}
}

func TestAMisspeltSkipIsRefused(t *testing.T) {
	f := &Facts{Objects: []*Object{{Ref: objects.Ref{Type: claims, Namespace: "shop", Name: "db"}}}}
	for name, refused := range map[string]bool{"db": false, "": false, "bd": true} {
		if err := f.CheckSkip([]objects.Ref{{Type: claims, Name: name}}); (err != nil) != refused {
			t.Errorf("%q: got %v, want a refusal: %t", name, err, refused)
		}
	}
}
