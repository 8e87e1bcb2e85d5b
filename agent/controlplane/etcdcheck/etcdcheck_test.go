package etcdcheck

import (
	"context"
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"rekindle/agent/etcd/etcdtest"
	"rekindle/agent/plan"
)

// serve starts an etcd and returns its URL. Unless id is empty, it has a namespace kube-system with that UID.
func serve(t *testing.T, id types.UID) string {
	cluster := etcdtest.Start(t, 1, etcdtest.Options{Plaintext: true})
	url := "http://" + cluster.Members[0].Address + ":2379"
	if id == "" {
		return url
	}

	namespace := corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "kube-system", UID: id}}
	value, err := namespace.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := cluster.Client(t).Put(t.Context(), "/registry/namespaces/kube-system", "k8s\x00"+string(value)); err != nil {
		t.Fatal(err)
	}
	return url
}

// apiServer returns a plan whose API server has the flags, which are separated by spaces.
func apiServer(t *testing.T, flags string) *plan.Plan {
	container := corev1.Container{Command: strings.Fields("kube-apiserver " + flags)}
	data, err := json.Marshal(corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{container}}})
	if err != nil {
		t.Fatal(err)
	}
	return &plan.Plan{Files: []plan.File{{Path: manifestPath, Content: string(data)}}}
}

func TestCheckMove(t *testing.T) {
	const ours, theirs = "0b0e5f6c-3c52-4b6e-9d0a-6f1f4c1e2a77", "7d1c2e90-55aa-4f0b-8c3d-1e2f3a4b5c6d"
	own, copied, other, empty := serve(t, ours), serve(t, ours), serve(t, theirs), serve(t, "")
	down := "http://" + etcdtest.Address(t) + ":2379"

	for _, c := range []struct {
		name      string
		now, next string // what follows --etcd-servers
		refuses   string // the server that the error names
	}{
		{name: "no change", now: "=" + down, next: "=" + down},
		{name: "a copy of the data", now: "=" + own, next: "=" + copied},
		{name: "an empty etcd", now: "=" + own, next: "=" + empty, refuses: empty},
		{name: "another cluster", now: "=" + own, next: "=" + other, refuses: other},
		{name: "one wrong server of two", now: "=" + own, next: "=" + own + "," + empty, refuses: empty},
		{name: "a repeated flag", now: "=" + own, next: "=" + empty + " --etcd-servers=" + own, refuses: empty},
		{name: "a value as a word of its own", now: "=" + own, next: " " + empty, refuses: empty},
		{name: "another prefix", now: "=" + own, next: "=" + own + " --etcd-prefix=other", refuses: own},
		{name: "the same prefix, written out", now: "=" + own, next: "=" + own + " --etcd-prefix=registry/"},
		{name: "a new server is down", now: "=" + own, next: "=" + down},
		{name: "one old server is down", now: "=" + down + "," + own, next: "=" + empty, refuses: empty},
		{name: "all old servers are down", now: "=" + down, next: "=" + empty},
		{name: "the cluster never had objects", now: "=" + empty, next: "=" + own},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			err := CheckMove(t.Context(), os.ReadFile, apiServer(t, "--etcd-servers"+c.now), apiServer(t, "--etcd-servers"+c.next))
			if (err != nil) != (c.refuses != "") || err != nil && !strings.Contains(err.Error(), c.refuses) {
				t.Errorf("got %v, want a refusal of %q", err, c.refuses)
			}
		})
	}
}

func TestNodesWithoutAnAPIServerPass(t *testing.T) {
	if err := CheckMove(t.Context(), os.ReadFile, &plan.Plan{}, &plan.Plan{}); err != nil {
		t.Error(err)
	}
}

func TestAnswers(t *testing.T) {
	up, down := serve(t, ""), "http://"+etcdtest.Address(t)+":2379"
	if !Answers(t.Context(), os.ReadFile, apiServer(t, "--etcd-servers="+down+","+up)) {
		t.Error("one of two servers works, and none counts as answering")
	}

	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if Answers(ctx, os.ReadFile, apiServer(t, "--etcd-servers="+down)) {
		t.Error("a server that is down counts as answering")
	}
}
