package undelete

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"rekindle/operator/history/objects"
)

// webhookWithin is how long a stage waits for a webhook that returns with the plan. Its pods may have to pull their images.
const webhookWithin = 2 * time.Minute

// The API server's errors name a webhook that it cannot reach, and its Service (k8s.io/apiserver, pkg/util/webhook).
var (
	webhookName    = regexp.MustCompile(`failed calling webhook "([^"]+)"`)
	webhookService = regexp.MustCompile(`(?s)webhook .*"https://([^./]+)\.([^./]+)\.svc[:/]`)
)

// webhookOf returns the plan's Service whose webhook has caused an error by not answering, or nil.
func (p Plan) webhookOf(err error) *Object {
	match := webhookService.FindStringSubmatch(err.Error())
	for _, s := range p {
		if match != nil && s.Stored != nil && s.Ref == (objects.Ref{Type: services, Namespace: match[2], Name: match[1]}) {
			return s.Object
		}
	}
	return nil
}

// serves reports whether a Service selects the step's pods. A StatefulSet with claims does not count: it must wait for them.
func (s Step) serves(service *Object) bool {
	if s.Action != Create || s.Namespace != service.Namespace || stageOf(s.Ref) != workloads || s.IsCustom() {
		return false
	}

	selector, _, _ := unstructured.NestedStringMap(service.Stored.Object, "spec", "selector")
	has, _, _ := unstructured.NestedStringMap(s.Stored.Object, "spec", "template", "metadata", "labels")
	if s.Type == pods {
		has = s.Stored.GetLabels()
	}
	templates, _, _ := unstructured.NestedSlice(s.Stored.Object, "spec", "volumeClaimTemplates")
	return len(selector) > 0 && len(templates) == 0 && labels.SelectorFromSet(selector).Matches(labels.Set(has))
}

// startWebhook creates a webhook's pods ahead of their stage, after all data that the webhook lets through. It returns the failures that
// waiting does not mend.
func (a *applier) startWebhook(ctx context.Context, service *Object) (final []failure) {
	servers := slices.DeleteFunc(slices.Clone(a.plan), func(s Step) bool { return !s.serves(service) })
	for _, steps := range []Plan{a.plan.in(containers), a.plan.in(foundations), a.plan.in(data), servers} {
		for _, f := range a.try(ctx, steps, a.write) {
			isNeeded := f.Object == service || f.Ref == namespaceOf(service.Ref)
			if !mayPass(f.err) || isNeeded && a.plan.webhookOf(f.err) == service {
				final = append(final, f)
			}
		}
		if len(final) > 0 {
			break
		}
	}
	return final
}

// wayAround says how to let objects past an admission webhook that cannot start. Only a person may decide to do that.
func (c *Cluster) wayAround(ctx context.Context, name string) error {
	var commands []string
	for _, kind := range []string{"mutatingwebhookconfigurations", "validatingwebhookconfigurations"} {
		resource := schema.GroupVersionResource{Group: "admissionregistration.k8s.io", Version: "v1", Resource: kind}
		list, err := c.Client.Resource(resource).List(ctx, metav1.ListOptions{})
		if err != nil {
			continue // the advice holds without the command
		}
		for _, configuration := range list.Items {
			isIt := func(hook map[string]any) bool { return hook["name"] == name && hook["failurePolicy"] != "Ignore" }
			if slices.ContainsFunc(objects.Items(configuration.Object["webhooks"]), isIt) {
				commands = append(commands, fmt.Sprintf("\n  kubectl patch %s/%s -p '{\"webhooks\":[{\"name\":%q,\"failurePolicy\":\"Ignore\"}]}'",
					kind, configuration.GetName(), name))
			}
		}
	}
	return fmt.Errorf("the webhook %s has not started, and may be refusing its own Service or pods: set its failurePolicy to Ignore, "+
		"and back to Fail when all has returned%s", name, strings.Join(commands, ""))
}
