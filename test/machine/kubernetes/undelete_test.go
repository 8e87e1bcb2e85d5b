//go:build kubernetes

package main

import (
	"context"
	"encoding/base64"
	"fmt"
	"strings"

	"k8s.io/client-go/util/cert"
)

// definition has a kind in example.com, whose spec has text fields. The last version is stored, and only it is served.
func definition(kind string, fields []string, versions ...string) string {
	var listed []string
	for i, name := range versions {
		listed = append(listed, fmt.Sprintf("{name: %s, served: %t, storage: %[2]t, schema: {openAPIV3Schema: {type: object, properties: "+
			"{spec: {type: object, properties: {%s: {type: string}}}}}}}", name, i == len(versions)-1, strings.Join(fields, ": {type: string}, ")))
	}
	return fmt.Sprintf(`---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: %ss.example.com}
spec: {group: example.com, scope: Namespaced, names: {plural: %[1]ss, kind: %s}, versions: [%s]}
`, strings.ToLower(kind), kind, strings.Join(listed, ", "))
}

// applyAs applies objects in a namespace as a field manager, once their kinds are served.
func (t *typist) applyAs(manager, namespace, text string) {
	if t.err == nil {
		t.err = t.Await(t.ctx, "objects of "+manager, func(ctx context.Context) error {
			_, err := t.KubectlInput(ctx, text, "apply", "--server-side", "--field-manager", manager, "-n", namespace, "-f", "-")
			return err
		})
	}
}

// deleteNamespace waits until the store has the deletion.
func (t *typist) deleteNamespace(name string) {
	t.kubectl("delete --ignore-not-found namespace " + name)
	t.stored("deleted  namespaces/" + name)
}

// exits runs a line that must end with an exit code.
func (t *typist) exits(code int, line string, want ...string) {
	t.shell(fmt.Sprintf("%s; [ $? = %d ]", line, code), want...)
}

func undeleteAccount(ctx context.Context, w *world) error {
	t := &typist{world: w, ctx: ctx}
	t.apply(deployer)
	t.kubectl("wait secret/deployer-token --for=jsonpath={.data.token}")
	t.kubectl("delete sa/deployer")
	t.stored("deleted  secrets/deployer-token")

	t.exits(3, "rekindle undelete secret/deployer-token -n shop --yes", "run `rekindle undelete serviceaccounts/deployer -n shop`")
	t.shell("rekindle undelete serviceaccounts/deployer -n shop --yes", "create +secrets/deployer-token")
	t.kubectl("wait secret/deployer-token --for=jsonpath={.data.token}")
	token := t.kubectl("get secret/deployer-token -o", "go-template={{.data.token | base64decode}}")
	if t.err != nil {
		return t.err
	}

	review := "apiVersion: authentication.k8s.io/v1\nkind: TokenReview\nspec: {token: " + token + "}\n"
	user, err := t.KubectlInput(ctx, review, "create", "-f", "-", "-o", "jsonpath={.status.user.username}")
	t.equal("the new token's user", user, "system:serviceaccount:shop:deployer")
	return err
}

const deployer = `apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: ServiceAccount, metadata: {name: deployer}}
- apiVersion: v1
  kind: Secret
  type: kubernetes.io/service-account-token
  metadata: {name: deployer-token, annotations: {kubernetes.io/service-account.name: deployer}}
`

// ownedBy returns the metadata that gives an object in the namespace edge a controller.
func (t *typist) ownedBy(kind, name string) string {
	return "ownerReferences: [" + t.kubectl("get -n edge "+kind+"/"+name+" -o",
		"jsonpath={'{'}apiVersion: {.apiVersion}, kind: {.kind}, name: {.metadata.name}, uid: {.metadata.uid}, controller: true{'}'}") + "]"
}

func (t *typist) owns(owner, object string) {
	t.equal("the owner of "+object, t.kubectl("get -n edge "+object+" -o jsonpath={.metadata.ownerReferences[*].uid}"),
		t.kubectl("get -n edge "+owner+" -o jsonpath={.metadata.uid}"))
}

// undeleteCustom has a Fleet, whose controller adopts a Plane and makes a Permit. Each of the two owns a Secret. While the namespace is
// gone, the Fleet's definition loses a field, and the Plane's moves to another version.
func undeleteCustom(ctx context.Context, w *world) error {
	t := &typist{world: w, ctx: ctx}
	object := func(version, kind, name, metadata, spec string) string {
		return fmt.Sprintf("---\napiVersion: %s\nkind: %s\nmetadata: {name: %s, %s}\n%s\n", version, kind, name, metadata, spec)
	}
	makePermit := func() {
		t.applyAs("operator", "edge", object("example.com/v1", "Permit", "north", t.ownedBy("fleet", "north"), "spec: {size: one}"))
	}
	size := []string{"size"}
	t.apply(definition("Fleet", []string{"size", "colour"}, "v1") + definition("Plane", size, "v1beta1") + definition("Permit", size, "v1"))
	t.kubectl("create namespace edge")
	t.applyAs("kubectl", "edge", object("example.com/v1", "Fleet", "north", "", "spec: {size: big, colour: red}")+
		object("example.com/v1beta1", "Plane", "north", "", "spec: {size: three}"))
	t.applyAs("operator", "edge", object("example.com/v1beta1", "Plane", "north", t.ownedBy("fleet", "north"), ""))
	makePermit()
	t.applyAs("operator", "edge", object("v1", "Secret", "ca", t.ownedBy("plane", "north"), "")+
		object("v1", "Secret", "key", t.ownedBy("permit", "north"), ""))

	t.deleteNamespace("edge")
	t.apply(definition("Fleet", size, "v1") + definition("Plane", size, "v1beta1", "v1"))
	t.kubectl("patch crd/planes.example.com --subresource=status --type=merge -p", `{"status": {"storedVersions": ["v1"]}}`)
	t.apply(definition("Plane", size, "v1"))
	t.kubectl("get planes.v1.example.com")

	t.exits(3, "rekindle undelete ns/edge --dry-run", `create +fleets.example.com/north -n edge +the API drops spec.colour\n`,
		"create +planes.example.com/north -n edge +it was example.com/v1beta1, and returns as example.com/v1",
		"skip +permits.example.com/north", "0 cannot return, and 1 only in part")
	t.exits(3, "rekindle undelete ns/edge --yes >/tmp/said", "2 objects lack a field or an owner")
	t.shell("cat /tmp/said", "the API has dropped spec.colour", "secrets/key -n edge: it lacks its owner Permit north")
	t.shell("$(grep -o 'rekindle history show [^`]*' /tmp/said)", "colour: red")
	t.equal("the Plane", t.kubectl("get -n edge plane/north -o jsonpath={.spec.size}"), "three")
	t.owns("fleet/north", "plane/north")
	t.owns("plane/north", "secret/ca")

	t.exits(3, "rekindle undelete ns/edge --yes", "wait +secrets/key", "undelete it by name")
	t.shell("rekindle undelete ns/edge --yes --skip permits.example.com/north", "keep +secrets/key")
	t.shell("rekindle undelete permits.example.com/north -n edge --yes", "create +permits.example.com/north")
	t.shell("rekindle undelete ns/edge --yes")
	t.owns("permit/north", "secret/key")
	t.shell("rekindle undelete ns/edge", `\b0 objects to write`)
	t.equal("objects with a label", t.kubectl("get -n edge secrets -l rekindle/lacks-owner -o name"), "")
	return t.err
}

const guardObjects = `apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Namespace, metadata: {name: guard}}
- {apiVersion: v1, kind: Secret, metadata: {name: tls}, data: {crt: %s, key: %s}}
- {apiVersion: v1, kind: Service, metadata: {name: other}, spec: {ports: [{port: 80}]}}
- {apiVersion: v1, kind: Service, metadata: {name: hook, labels: {own: "true"}}, spec: {selector: {app: hook}, ports: [{port: 443, targetPort: 8443}]}}
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: hook}
  spec:
    selector: {matchLabels: {app: hook}}
    template:
      metadata: {labels: {app: hook}}
      spec:
        terminationGracePeriodSeconds: 1
        volumes: [{name: tls, secret: {secretName: tls}}]
        containers:
        - name: hook
          image: %s
          args: [webhook, --port=8443, --tls-cert-file=/tls/crt, --tls-private-key-file=/tls/key]
          volumeMounts: [{name: tls, mountPath: /tls}]
`

// guardWebhook labels new Services, except those that a selector leaves out.
const guardWebhook = `apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata: {name: guard}
webhooks:
- name: guard.example.com
  admissionReviewVersions: [v1]
  sideEffects: None
  clientConfig: {caBundle: %s, service: {namespace: guard, name: hook, path: /add-label}}
  objectSelector: {matchExpressions: [{key: %s, operator: DoesNotExist}]}
  rules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [services]}]
`

func undeleteWebhook(ctx context.Context, w *world) error {
	crt, key, err := cert.GenerateSelfSignedCertKey("hook.guard.svc", nil, nil)
	t, encode := &typist{world: w, ctx: ctx, err: err}, base64.StdEncoding.EncodeToString
	t.applyAs("kubectl", "guard", fmt.Sprintf(guardObjects, encode(crt), encode(key), w.Agnhost()))
	t.apply(fmt.Sprintf(guardWebhook, encode(crt), "own"))
	t.deleteNamespace("guard")

	t.shell("rekindle undelete ns/guard --yes", "for the webhook behind services/hook -n guard", "done in")
	t.equal("the webhook's label", t.kubectl("get -n guard svc/other -o jsonpath={.metadata.labels.added-label}"), "yes")

	// Now it also checks its own Service.
	t.apply(fmt.Sprintf(guardWebhook, encode(crt), "none"))
	t.kubectl("delete --ignore-not-found namespace guard")
	t.shell("until [ $(rekindle history ns/guard --deleted 2>/dev/null | grep -c 'deleted  namespaces/guard') = 2 ]; do sleep 1; done")
	t.exits(1, "rekindle undelete ns/guard --yes 2>/tmp/said")
	t.shell("cat /tmp/said; grep '^  kubectl patch' /tmp/said | KUBECONFIG=/etc/kubernetes/admin.conf sh", "guard patched")
	t.shell("rekindle undelete ns/guard --yes", "create +deployments/hook", "done in")
	t.kubectl("rollout status -n guard deploy/hook")
	t.kubectl("delete mutatingwebhookconfiguration/guard")
	return t.err
}

// shopIsWell starts a pod, which asks the shop's Service.
func shopIsWell(ctx context.Context, w *world) error {
	t := &typist{world: w, ctx: ctx}
	t.kubectl("run visitor --restart=OnFailure --image "+w.Agnhost()+" --command -- curl -sSf -m 5", "http://web/hostname")
	t.kubectl("wait pod/visitor --for=jsonpath={.status.phase}=Succeeded")
	if t.err != nil {
		return t.err
	}

	return w.Await(ctx, "a healthy cluster", func(ctx context.Context) error {
		out, err := w.Command(ctx, "status", w.Store())
		if err == nil && !strings.HasPrefix(out, "HEALTHY") {
			err = fmt.Errorf("the status is %s", out)
		}
		if err == nil {
			w.Log(out)
		}
		return err
	})
}
