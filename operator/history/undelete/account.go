package undelete

import (
	"context"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"rekindle/operator/history/objects"
)

var accountKind = schema.GroupVersionKind{Version: "v1", Kind: "ServiceAccount"}

// accountSettings are what people add to the default ServiceAccount, which a controller creates with its namespace.
var accountSettings = []string{"imagePullSecrets", "automountServiceAccountToken", "metadata.annotations", "metadata.labels"}

func (o *Object) isDefaultAccount() bool {
	return o.Type == accounts && o.Name == "default" && o.Stored != nil
}

// account returns the ServiceAccount for which a Secret holds a token, or the zero Ref. The token controller deletes such a Secret
// whenever that account is missing.
func (o *Object) account() objects.Ref {
	if o.Type != objects.Secrets || o.Stored == nil || objects.Text(o.Stored, "type") != "kubernetes.io/service-account-token" {
		return objects.Ref{}
	}
	return objects.Ref{Type: accounts, Namespace: o.Namespace, Name: o.Stored.GetAnnotations()["kubernetes.io/service-account.name"]}
}

// skipTokens leaves out the tokens of accounts that do not return.
func (p Plan) skipTokens() {
	gone := map[objects.Ref]bool{}
	for i, s := range p { // accounts come first
		if s.Type == accounts {
			gone[s.Ref] = !s.Action.Writes() && !lives(s.Live) && s.Name != "default"
		}
		if s.Action == Create && gone[s.account()] {
			p[i] = Step{Object: s.Object, Action: Skip, Note: "its ServiceAccount does not return"}
		}
	}
}

// checkAccount fails while a token's account is missing, as the default one is in a namespace's first moments.
func (c *Cluster) checkAccount(ctx context.Context, account objects.Ref) error {
	r, err := c.resource(ctx, accountKind, account.Namespace)
	if err == nil {
		_, err = r.Get(ctx, account.Name, metav1.GetOptions{})
	}
	return err
}

func amendAccount(o *Object) Step {
	if !addSettings(o.Stored, &unstructured.Unstructured{Object: map[string]any{}}) {
		return Step{Object: o, Action: Skip, Note: madeAgain}
	}
	next, _ := fresh(o)
	return Step{Object: o, Action: Amend, New: next, Note: "it gets the settings that it had"}
}

// addSettings copies the settings that an account lacks, and reports whether there were any.
func addSettings(from, to *unstructured.Unstructured) (added bool) {
	for _, setting := range accountSettings {
		path := strings.Split(setting, ".")
		value, had, _ := unstructured.NestedFieldNoCopy(from.Object, path...)
		_, has, _ := unstructured.NestedFieldNoCopy(to.Object, path...)
		if had && !has && unstructured.SetNestedField(to.Object, value, path...) == nil {
			added = true
		}
	}
	return added
}

// amend creates the account, or adds to the one with which the controller was faster.
func (c *Cluster) amend(ctx context.Context, s Step) error {
	if _, _, err := c.create(ctx, s); err != nil {
		return err
	}
	return c.update(ctx, s.Object, func(is *unstructured.Unstructured) (bool, error) { return addSettings(s.Stored, is), nil })
}
