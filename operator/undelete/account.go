package undelete

import (
	"context"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// accountSettings are what people add to the default ServiceAccount, which a controller creates with its namespace.
var accountSettings = []string{"imagePullSecrets", "automountServiceAccountToken", "metadata.annotations", "metadata.labels"}

func (o *Object) isDefaultAccount() bool {
	return o.Type == accounts && o.Name == "default" && o.Was != nil
}

func amendAccount(o *Object) Step {
	if !addSettings(o.Was, &unstructured.Unstructured{Object: map[string]any{}}) {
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
	if _, err := c.create(ctx, s); err != nil {
		return err
	}
	return c.update(ctx, s.Object, func(is *unstructured.Unstructured) (bool, error) { return addSettings(s.Was, is), nil })
}
