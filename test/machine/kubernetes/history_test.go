//go:build kubernetes

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"rekindle/test/lab/keyspace"
)

var ballast = flag.Int("mib", 0, "in the scenario history: fill etcd with so many MiB first")

const widgets = `apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: widgets, kind: Widget, shortNames: [wd]}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    additionalPrinterColumns: [{name: Colour, type: string, jsonPath: .colour}]
    schema: {openAPIV3Schema: {type: object, properties: {colour: {type: string}}}}
`

const shopObjects = `apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Namespace, metadata: {name: shop}}
- {apiVersion: v1, kind: ServiceAccount, metadata: {name: default}, automountServiceAccountToken: false}
- {apiVersion: v1, kind: Secret, metadata: {name: login}, stringData: {user: alice}}
- {apiVersion: example.com/v1, kind: Widget, metadata: {name: blue}, colour: blue}
- {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}}
- apiVersion: v1
  kind: PersistentVolume
  metadata: {name: disk}
  spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, hostPath: {path: /var/lib/shop, type: DirectoryOrCreate}}
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: web}
  spec:
    selector: {matchLabels: {app: web}}
    template:
      metadata: {labels: {app: web}}
      spec: {terminationGracePeriodSeconds: 1, containers: [{name: web, image: %s, args: [netexec, --http-port=8080]}]}
- apiVersion: apps/v1
  kind: StatefulSet
  metadata: {name: db}
  spec:
    selector: {matchLabels: {app: db}}
    volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]
    template:
      metadata: {labels: {app: db}}
      spec:
        terminationGracePeriodSeconds: 1
        containers: [{name: db, image: %[1]s, args: [pause], envFrom: [{secretRef: {name: login}}], volumeMounts: [{name: data, mountPath: /data}]}]
- apiVersion: batch/v1
  kind: Job
  metadata: {name: migrate}
  spec: {template: &job {spec: {restartPolicy: Never, containers: [{name: job, image: %[1]s, command: [sh, -c, exit]}]}}}
- {apiVersion: batch/v1, kind: Job, metadata: {name: later}, spec: {suspend: true, template: *job}}
`

// TestHistory follows docs/guides/undelete.md, on a master.
func TestHistory(t *testing.T) {
	o := options
	if *ballast == 0 {
		o.Config = "etcd: {backup: {interval: 1m}}\n"
	}
	steps := []step{
		{"two nodes are Ready", 2 * bootLimit, func(ctx context.Context, w *world) error {
			return errors.Join(w.Change(ctx, encryptWith(o, w.newKey()), ""), launch(1, 1)(ctx, w))
		}},
		{"etcd is filled", 10 * time.Minute, fillEtcd},
		{"a shop runs", 3 * time.Minute, openShop},
		{"its namespace is deleted, and returns", 5 * time.Minute, func(ctx context.Context, w *world) error {
			return w.whileWriting(ctx, func(ctx context.Context) error { return undeleteShop(ctx, w) })
		}},
		{"a definition returns with its objects", 2 * time.Minute, undeleteDefinition},
		{"an account returns with its token", 2 * time.Minute, undeleteAccount},
		{"adopted objects return, under changed definitions", 3 * time.Minute, undeleteCustom},
		{"a namespace returns with its own webhook", 4 * time.Minute, undeleteWebhook},
		{"a new pod runs, and the cluster is healthy", 2 * time.Minute, shopIsWell},
	}
	if *ballast == 0 { // its four backups would take two minutes each
		steps = append(steps, step{"the cluster goes back to a time, and returns", 5 * time.Minute, rollBackToTime})
	}
	life(t, o, steps)
}

func fillEtcd(ctx context.Context, w *world) error {
	client, err := etcdOf(ctx, w.of("master")[0])
	if err != nil {
		return err
	}
	defer client.Close()

	t := &typist{world: w, ctx: ctx}
	t.err = keyspace.Write(ctx, client, keyspace.Fill{Prefix: "/ballast/", Keys: *ballast * 128, Size: 8000})
	t.shell("until rekindle etcd snapshot; do sleep 5; done")
	return t.err
}

// typist types commands until one fails.
type typist struct {
	*world
	ctx context.Context
	err error
}

func (t *typist) apply(text string) {
	if t.err == nil {
		_, t.err = t.KubectlInput(t.ctx, text, "apply", "--server-side", "-n", "shop", "-f", "-")
	}
}

// kubectl repeats a command in the shop until it succeeds, and returns its output.
func (t *typist) kubectl(words string, more ...string) (out string) {
	if t.err == nil {
		t.err = t.Await(t.ctx, words, func(ctx context.Context) (err error) {
			out, err = t.Kubectl(ctx, append(strings.Fields("-n shop "+words), more...)...)
			return err
		})
	}
	return out
}

// shell runs a line on the master, and checks its output against regular expressions.
func (t *typist) shell(line string, want ...string) {
	if t.err != nil {
		return
	}
	start := time.Now()
	out, err := t.of("master")[0].Run(t.ctx, "sh", "-c", "exec 2>&1; "+line)
	t.Logf("%s (%s)\n%s", line, time.Since(start).Round(time.Millisecond), regexp.MustCompile(`(?m)^.*filler.*\n`).ReplaceAllString(out, ""))
	t.err = err
	for _, pattern := range want {
		if !regexp.MustCompile(pattern).MatchString(out) {
			t.Errorf("%s: its output lacks %q", line, pattern)
		}
	}
}

// onLaptop runs a command outside the nodes.
func (t *typist) onLaptop(words, want string) {
	if t.err != nil {
		return
	}
	out, err := t.Command(t.ctx, append(strings.Fields(words), t.Store())...)
	if err != nil || !strings.Contains(out, want) {
		t.Errorf("%s: %v: want %q in\n%s", words, err, want, out)
	}
}

// stored waits until the history has a line.
func (t *typist) stored(line string) {
	t.shell("until rekindle history 2>/dev/null | grep '" + line + "'; do sleep 1; done")
}

func (t *typist) equal(what, got, want string) {
	if t.err == nil && got != want {
		t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func (t *typist) widgetOwnsSecret() {
	t.equal("the Secret's owner", t.kubectl("get secret/login -o jsonpath={.metadata.ownerReferences[*].uid}"), t.widgetUID())
}

func (t *typist) widgetUID() string {
	return t.kubectl("get widgets.example.com/blue -o jsonpath={.metadata.uid}")
}

func openShop(ctx context.Context, w *world) error {
	t := &typist{world: w, ctx: ctx}
	t.apply(widgets)
	t.kubectl("get widgets.example.com")
	t.apply(fmt.Sprintf(shopObjects, w.Agnhost()))
	t.kubectl("patch secret/login -p", `{"metadata": {"ownerReferences": [{"apiVersion": "example.com/v1", "kind": "Widget", "name": "blue", "uid": "`+t.widgetUID()+`"}]}}`)

	var fillers strings.Builder
	for i := range 500 {
		fmt.Fprintf(&fillers, "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: filler-%d}\n", i)
	}
	t.apply(fillers.String())
	t.kubectl("wait job/migrate --for=condition=Complete")
	t.kubectl("exec db-0 -- sh -c", "echo orders > /data/file")
	return t.err
}

// refuseStatefulSets stops an undelete halfway.
const refuseStatefulSets = `apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: refuse}
spec:
  matchConstraints: {resourceRules: [{apiGroups: [apps], apiVersions: [v1], operations: [CREATE], resources: [statefulsets]}]}
  validations: [{expression: "false"}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: refuse}
spec: {policyName: refuse, validationActions: [Deny]}
`

func undeleteShop(ctx context.Context, w *world) error {
	t := &typist{world: w, ctx: ctx}
	const specs = "get deploy/web sts/db svc/web pvc/data-db-0 -o jsonpath={.items[*].spec}"
	before := t.kubectl(specs)
	t.stored("jobs/later")
	t.shell("rekindle history show secret/login -n shop", "is encrypted")
	t.shell("rekindle history show secret/login -n shop --show-secrets", "user: YWxpY2U=")
	t.onLaptop("history show secret/login -n shop --show-secrets", "user: YWxpY2U=")
	t.apply(refuseStatefulSets)
	t.kubectl("delete namespace shop --ignore-not-found")
	t.stored("deleted  namespaces/shop")

	t.shell("rekindle history -n shop --deleted", "deleted +deployments/web -n shop")
	t.shell("! rekindle undelete deploy/web", "give -n shop")
	t.shell("! rekindle undelete ns/shop --yes", "skip +jobs/migrate", "skip +replicasets/web-", "skip +pods/db-0",
		"reserve +persistentvolumes/disk", "run the command again")
	t.kubectl("delete validatingadmissionpolicybinding refuse")
	t.stored("deleted  validatingadmissionpolicybindings")
	t.shell("rekindle undelete ns/shop --yes", "finish +deployments/web", "create +statefulsets/db", "done in")
	t.follow("guides/undelete", "undelete ns/shop", `\b0 objects to write`)

	said := t.kubectl("exec db-0 -- sh -c", "curl -sSf -m 2 http://web/echo?msg=$user-$(cat /data/file)")
	t.equal("the Service's echo of the Secret and the volume", said, "alice-orders")
	t.equal("specs", t.kubectl(specs), before)
	t.equal("Jobs", t.kubectl("get jobs -o jsonpath={.items[*].metadata.name}"), "later")
	t.equal("the default account", t.kubectl("get sa/default -o jsonpath={.automountServiceAccountToken}"), "false")
	t.widgetOwnsSecret()
	t.apply("apiVersion: example.com/v1\nkind: Widget\nmetadata: {name: blue}\ncolour: navy\n") // conflicts unless kubectl still manages it
	return t.err
}

func undeleteDefinition(ctx context.Context, w *world) error {
	t := &typist{world: w, ctx: ctx}
	const spec = "get crd/widgets.example.com -o jsonpath={.spec}"
	before := t.kubectl(spec)
	t.kubectl("delete crd/widgets.example.com --ignore-not-found")
	t.kubectl("delete secret/login --ignore-not-found") // the garbage collector may take its time
	t.stored("deleted  customresourcedefinitions")

	t.shell("rekindle history wd/blue", "deleted +widgets.example.com/blue")
	t.shell("! rekindle undelete wd/blue -n shop", "rekindle undelete crd/widgets.example.com")
	t.shell("rekindle undelete crd/widgets.example.com --yes", "create +widgets.example.com/blue", "create +secrets/login")
	t.equal("the definition", t.kubectl(spec), before)
	t.widgetOwnsSecret()
	return t.err
}

func rollBackToTime(ctx context.Context, w *world) error {
	t := &typist{world: w, ctx: ctx}
	t.kubectl("create configmap good")
	t.stored("configmaps/good")
	then := time.Now().UTC().Format(time.RFC3339Nano)
	t.kubectl("delete configmap good")
	t.stored("deleted  configmaps/good")

	t.shell("rekindle history diff cm -n shop --since "+then, "-  name: good")
	t.shell("rekindle etcd rollback --yes --at "+then, "configmaps +0 +0 +1")
	start := time.Now()
	t.kubectl("get configmap good --request-timeout=3s")
	w.Logf("measured: the API has the earlier state after %s", time.Since(start).Round(time.Second))

	t.shell("until rekindle etcd list | grep '^\\* 2/'; do sleep 1; done")
	t.shell("rekindle etcd rollback --yes 1/end", "configmaps +1 ")
	t.kubectl("wait --for=delete configmap/good --timeout=3s --request-timeout=3s")
	return t.err
}
