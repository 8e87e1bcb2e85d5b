//go:build kubernetes

package minion

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"

	"github.com/google/go-containerregistry/pkg/registry"

	"rekindle/test/fake/cloud"
	"rekindle/test/machine/kubernetes/cluster"
	"rekindle/test/machine/region"
)

// pod takes a name, an image and a script. It sees the node's /srv.
const pod = `apiVersion: v1
kind: Pod
metadata: {name: %[1]s, labels: {app: %[1]s}}
spec:
  restartPolicy: Never
  securityContext: {seccompProfile: {type: RuntimeDefault}}
  volumes: [{name: srv, hostPath: {path: /srv}}]
  containers:
  - name: main
    image: %[2]s
    command: [sh, -c, %[3]q]
    resources: {limits: {memory: 64Mi}}
    volumeMounts: [{name: srv, mountPath: /srv}]
`

// friends lets only pods with the label friend reach the server.
const friends = `apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: friends}
spec:
  podSelector: {matchLabels: {app: server}}
  ingress: [{from: [{podSelector: {matchLabels: {friend: "true"}}}]}]
`

func (w *world) apply(manifest string) {
	w.Helper()
	_, err := w.cluster.KubectlInput(w.Context(), manifest, "apply", "-f", "-")
	w.check(err)
}

func (w *world) run(name, script string) { w.apply(fmt.Sprintf(pod, name, cluster.Busybox, script)) }

// awaitOutput waits until kubectl prints a text.
func (w *world) awaitOutput(want string, args ...string) {
	w.Helper()
	w.await(fmt.Sprintf("%s %s: %s", args[0], args[1], want), 6*time.Minute, func() error {
		got, err := w.cluster.Kubectl(w.Context(), args...)
		if err == nil && !strings.Contains(got, want) {
			err = fmt.Errorf("got %s", got)
		}
		return err
	})
}

func (w *world) awaitStatus(name, want string) {
	w.Helper()
	w.awaitOutput(want, "get", "pod/"+name, "--output=jsonpath={.status}")
}

// exceedMemory asks the kernel for the cause. containerd can miss it, and say Error for OOMKilled (containerd/containerd#12714).
func (w *world) exceedMemory() {
	w.run("greedy", "sleep 5; exec dd if=/dev/zero of=/dev/null bs=200M count=1")
	w.awaitStatus("greedy", `"exitCode":137`)
	w.expect("journalctl -k --grep 'Memory cgroup out of memory' -o cat", `Killed process \d+ \(dd\)`)
}

// pull serves a registry that wants the password which ECR has given to this instance.
func (w *world) pull() {
	images := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	open := httptest.NewServer(images)
	defer open.Close()
	w.check(cluster.Push(w.Context(), minionKind().BusyboxArchive(), open.Listener.Addr().String()))

	private, err := cloud.Serve(w.Context(), region.RegistryBackend.String(), http.HandlerFunc(func(to http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user != "AWS" || password != cloud.RegistryPassword(w.instance.ID) {
			to.Header().Set("WWW-Authenticate", `Basic realm="https://`+r.Host+`/",service="ecr.amazonaws.com"`)
			http.Error(to, "Not Authorized", http.StatusUnauthorized)
			return
		}
		images.ServeHTTP(to, r)
	}))
	w.check(err)
	defer private.Close()

	w.apply(fmt.Sprintf(pod, "private", w.cluster.Registry()+"/busybox:1", "true"))
	w.awaitStatus("private", "Succeeded")
}

// isolate has a client ask a Service by its name: before a policy, under it, and as a friend.
func (w *world) isolate() {
	w.run("server", "trap exit TERM; httpd -p 80 -h /etc; sleep 9999 & wait")
	w.run("client", "trap exit TERM; sleep 9999 & wait")
	w.awaitOutput("exposed", "expose", "pod/server", "--port=80")
	ask := []string{"exec", "client", "--", "sh", "-c", "timeout 15 bash -c ': </dev/tcp/server/80' && echo connected || echo silent $?"}
	w.awaitOutput("connected", ask...)

	w.apply(friends)
	w.awaitOutput("silent 143", ask...)
	w.awaitOutput(`verdict="drop"`, "exec", "client", "--", "wget", "-qO-", fmt.Sprintf("http://%s:9080/metrics", w.instance.PrivateIP))

	w.awaitOutput("labeled", "label", "pod/client", "friend=true")
	w.awaitOutput("connected", ask...)
}

// shutDown presses the power button, as EC2 does. The pod needs longer to end than logind waits by default.
func (w *world) shutDown() {
	w.run("tidy", "trap 'sleep 10; echo finished >/srv/tidy; exit' TERM; echo started; sleep 9999 & wait")
	w.awaitOutput("started", "logs", "tidy")

	ctx, cancel := context.WithTimeout(w.Context(), 5*time.Minute)
	defer cancel()
	w.check(w.machine.PowerOff(ctx))
	w.awaitStatus("tidy", "imminent node shutdown")

	w.boot()
	w.expect("cat /srv/tidy", "^finished")
}

// fillDisk leaves 5 % free. The kubelet first deletes unused images, but must keep those from the store.
func (w *world) fillDisk() {
	w.run("hoarder", "trap exit TERM; fallocate -l $(( $(stat -f -c '(%a - %b / 20) * %S' /) )) /tmp/hoard; sleep 9999 & wait")
	w.awaitStatus("hoarder", "low on resource: ephemeral-storage")
	w.expect("/opt/containerd/bin/ctr -n k8s.io images ls -q | grep coredns", "coredns:v")

	// The Node stays Ready, and keeps its pressure for five minutes.
	w.await("the cluster's status says so", 4*time.Minute, func() error {
		got, err := w.cluster.Command(w.Context(), "status", w.cluster.Store())
		if err == nil || !strings.Contains(got, "1 Node is too short of disk") {
			return errors.Join(err, fmt.Errorf("got %s", got))
		}
		return nil
	})
}
