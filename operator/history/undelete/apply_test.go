package undelete

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"rekindle/operator/history/objects"
)

// withLateOwner has a Secret whose owner, a Certificate, is made by the controller of a Database.
func withLateOwner(t *testing.T) (a *api, makeOwner func()) {
	a = newAPI(t, map[string]string{
		"databases.example.com/main": "{apiVersion: example.com/v1, kind: Database}",
		"certificates.example.com/tls": `{apiVersion: example.com/v1, kind: Certificate, metadata: {
			ownerReferences: [{apiVersion: example.com/v1, kind: Database, name: main, uid: main, controller: true}],
			managedFields: [{manager: operator, fieldsV1: {"f:metadata": {"f:ownerReferences": {'k:{"uid":"main"}': {}}}, "f:spec": {}}}]}}`,
		"secrets/key": `{apiVersion: v1, kind: Secret, metadata: {
			ownerReferences: [{apiVersion: example.com/v1, kind: Certificate, name: tls, uid: tls, controller: true}]}}`,
	})
	a.define("Database", "versions: [{name: v1}]")
	a.define("Certificate", "versions: [{name: v1}]")
	return a, func() {
		a.Put(t, "apis/example.com/v1/namespaces/shop/certificates/tls", parse(t, "{kind: Certificate, apiVersion: example.com/v1, metadata: {uid: new}}").Object)
	}
}

func (a *api) hasNewOwner() {
	a.t.Helper()
	secret := a.plan().step("key").Live
	if owners := secret.GetOwnerReferences(); len(owners) != 1 || owners[0].UID != "new" || len(secret.GetLabels()) > 0 {
		a.t.Errorf("got %v, want the new owner and no label", secret)
	}
}

func TestALateOwnerIsAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, makeOwner := withLateOwner(t)
		time.AfterFunc(2*time.Second, makeOwner)
		a.returnsWhole()
		a.hasNewOwner()
	})
}

func TestASecondRunLinksALaterOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, makeOwner := withLateOwner(t)
		partial, err := a.apply(a.plan())
		if want := "key: it lacks its owner Certificate tls: run this again when that exists, or give --skip certificates.example.com/tls\n"; partial != want {
			t.Fatalf("got %q and error %v, want %q", partial, err, want)
		}

		if s := a.plan().step("key"); s.Action != Wait || !s.Partial() {
			t.Errorf("while the owner is missing: got %s, want wait", s.Action)
		}
		if s := a.plan().step("tls"); !strings.Contains(s.Note, "undelete it by name") {
			t.Errorf("the missing owner has the note %q, want a remedy", s.Note)
		}
		if s := a.plan(objects.Ref{Type: "certificates.example.com", Name: "tls"}).step("key"); s.Action != Keep {
			t.Errorf("with --skip: got %s, want keep", s.Action)
		}

		makeOwner()
		a.returnsWhole()
		a.hasNewOwner()
	})
}

func TestASkippedOwnerIsLinkedWhenItReturns(t *testing.T) {
	a := newAPI(t, map[string]string{
		"deployments/web": "{apiVersion: apps/v1, kind: Deployment}",
		"secrets/key":     "{apiVersion: v1, kind: Secret, metadata: {ownerReferences: [{apiVersion: apps/v1, kind: Deployment, name: web, uid: web}]}}",
	})
	if partial, err := a.apply(a.plan(objects.Ref{Type: "deployments"})); partial != "" || err != nil {
		t.Fatalf("got %q and error %v, want neither", partial, err)
	}

	a.returnsWhole()
	if owners := a.plan().step("key").Live.GetOwnerReferences(); len(owners) != 1 {
		t.Errorf("got the owners %v, want the Deployment", owners)
	}
}

func TestAnObjectReturnsInTheVersionThatIsServed(t *testing.T) {
	const moved = "versions: [{name: v2}, {name: v1, storage: true}]"
	a := newAPI(t, map[string]string{
		"widgets.example.com/blue": "{apiVersion: example.com/v1beta1, kind: Widget}",
		"secrets/key": `{apiVersion: v1, kind: Secret, metadata: {
			ownerReferences: [{apiVersion: example.com/v1beta1, kind: Widget, name: blue, uid: blue}]}}`,
	})
	cannot := func(remedy string) {
		t.Helper()
		if s := a.plan().step("blue"); s.Action != Cannot || !strings.Contains(s.Note, remedy) {
			t.Errorf("got %s (%s), want cannot with %q", s.Action, s.Note, remedy)
		}
	}
	cannot("rekindle undelete crd/widgets.example.com")
	a.define("Widget", moved+", conversion: {strategy: Webhook}")
	cannot("rekindle history show widgets.example.com/blue -n shop --at 7")

	a.define("Widget", moved)
	a.returnsWhole()
	if !a.Has("apis/example.com/v1/namespaces/shop/widgets/blue") {
		t.Error("the object has not returned as v1")
	}
	if owners := a.plan().step("key").Live.GetOwnerReferences(); len(owners) != 1 || owners[0].APIVersion != "example.com/v1" {
		t.Errorf("got the owners %v, want the Widget as v1", owners)
	}
}

func TestEachDroppedFieldIsNamed(t *testing.T) {
	a := newAPI(t, map[string]string{
		"widgets.example.com/blue": `{apiVersion: example.com/v1, kind: Widget, status: {ready: true},
			spec: {shiny: false, size: 3, gated: {a: 1, b: 2}, empty: {}, parts: [{name: a, old: 1}]}}`,
	})
	a.define("Widget", "versions: [{name: v1}]")
	a.admit = func(r *http.Request, o *unstructured.Unstructured) *apierrors.StatusError {
		if r.URL.Query().Get("fieldValidation") == "Strict" {
			return apierrors.NewBadRequest(`strict decoding error: unknown field "spec.parts[0].old", unknown field "spec.shiny"`)
		}
		delete(o.Object, "status")
		o.Object["spec"] = parse(t, "spec: {size: 3, parts: [{injected: true}, {name: a}]}").Object["spec"]
		return nil
	}

	plan := a.plan()
	if s := plan.step("blue"); !s.Partial() || s.Note != "the API drops spec.parts[].old, spec.shiny" {
		t.Errorf("the plan has the note %q, want the two unknown fields", s.Note)
	}
	if got, err := a.apply(plan); got != "blue: spec.gated spec.parts[].old spec.shiny\n" {
		t.Errorf("got %q and error %v, want those and spec.gated", got, err)
	}
}

func TestATokenReturnsOnlyWithItsAccount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		token := func(account string) string {
			return "{apiVersion: v1, kind: Secret, type: kubernetes.io/service-account-token, metadata: {annotations: {kubernetes.io/service-account.name: " + account + "}}}"
		}
		const account = "{apiVersion: v1, kind: ServiceAccount}"
		a := newAPI(t, map[string]string{
			"serviceaccounts/ci": account, "secrets/of-ci": token("ci"),
			"serviceaccounts/default": account, "secrets/of-default": token("default"),
		})
		if s := a.plan(objects.Ref{Type: accounts, Name: "ci"}).step("of-ci"); s.Action != Skip {
			t.Errorf("without its account: got %s, want skip", s.Action)
		}

		const made = "api/v1/namespaces/shop/serviceaccounts/default"
		time.AfterFunc(time.Second, func() { a.Put(t, made, parse(t, account).Object) })
		a.admit = func(_ *http.Request, o *unstructured.Unstructured) *apierrors.StatusError {
			if o.GetName() == "of-default" && !a.Has(made) {
				t.Error("a token is created before its account, and would be deleted")
			}
			return nil
		}
		a.returnsWhole()
	})
}

// withWebhook has a webhook that checks what checks selects. It answers 45 s after its Service and its Deployment exist.
func withWebhook(t *testing.T, checks func(*unstructured.Unstructured) bool) *api {
	deleted := map[string]string{
		"services/hook":       "{apiVersion: v1, kind: Service, spec: {selector: {app: hook}}}",
		"deployments/server":  "{apiVersion: apps/v1, kind: Deployment, spec: {template: {metadata: {labels: {app: hook}}}}}",
		"services/web":        "{apiVersion: v1, kind: Service}",
		"serviceaccounts/bot": "{apiVersion: v1, kind: ServiceAccount}",
		"secrets/login":       "{apiVersion: v1, kind: Secret}",
		"deployments/app":     "{apiVersion: apps/v1, kind: Deployment}",
	}
	for i := range 12 {
		deleted[fmt.Sprint("daemonsets/d", i)] = "{apiVersion: apps/v1, kind: DaemonSet}"
	}
	a := newAPI(t, deleted)
	a.Put(t, "apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/guard",
		parse(t, "{kind: ValidatingWebhookConfiguration, webhooks: [{name: guard.example.com}]}").Object)

	var started time.Time
	a.admit = func(_ *http.Request, o *unstructured.Unstructured) *apierrors.StatusError {
		if started.IsZero() && slices.Contains(a.created, "hook") && slices.Contains(a.created, "server") {
			started = time.Now()
		}
		if !checks(o) || !started.IsZero() && time.Since(started) > 45*time.Second {
			return nil
		}
		return apierrors.NewInternalError(errors.New(`failed calling webhook "guard.example.com": failed to call webhook: ` +
			`Post "https://hook.shop.svc:443/check?timeout=10s": no endpoints available for service "hook"`))
	}
	return a
}

func TestTheNamespacesOwnWebhookStartsFirst(t *testing.T) {
	for _, kind := range []string{"ServiceAccount", "Secret", "Service", "DaemonSet"} {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := withWebhook(t, func(o *unstructured.Unstructured) bool { return o.GetKind() == kind && o.GetName() != "hook" })
				a.returnsWhole()
				if slices.Index(a.created, "app") < slices.Index(a.created, "login") {
					t.Errorf("got the order %v, want other workloads after the data", a.created)
				}
			})
		})
	}
}

func TestAWebhookThatRefusesItselfHasAWayAround(t *testing.T) {
	for kind, within := range map[string]time.Duration{"Namespace": 0, "Service": 0, "Deployment": webhookWithin + time.Second} {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a, start := withWebhook(t, func(o *unstructured.Unstructured) bool { return o.GetKind() == kind }), time.Now()
				_, err := a.apply(a.plan())
				want := `kubectl patch validatingwebhookconfigurations/guard -p '{"webhooks":[{"name":"guard.example.com","failurePolicy":"Ignore"}]}'`
				if err == nil || strings.Count(err.Error(), want) != 1 || time.Since(start) > within {
					t.Errorf("got %v after %s, want %s within %s", err, time.Since(start), want, within)
				}
			})
		})
	}
}
