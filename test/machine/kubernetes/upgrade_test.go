//go:build kubernetes

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"rekindle/agent/kube"
	"rekindle/test/machine/kubernetes/cluster"
)

var (
	from     = flag.String("from", "1.36.8", "an older version of Kubernetes, from which a cluster is upgraded")
	fromEtcd = flag.String("from-etcd", "3.5.36", "that of etcd")
	toEtcd   = flag.String("to-etcd", "3.6.17", "the version of etcd to upgrade to")
)

// TestUpgrade changes two lines in the cluster.yaml of a running three-master cluster. Kubernetes and etcd then upgrade by one minor
// version automatically, and no client notices.
func TestUpgrade(t *testing.T) {
	o := options
	o.Config = "timeouts: {resync: 1m}\n" // at 15s, the resyncs of six agents take half a core
	life(t, o, []step{
		{"six nodes are Ready", bootLimit, launch(3, 3)},
		{"a Deployment of six serves", time.Minute, deploy},
		{"the cluster is at rest", 3 * time.Minute, func(ctx context.Context, w *world) error {
			return errors.Join(w.DeploySteady(ctx), w.settle(ctx))
		}},
		{"all run the next versions", 25 * time.Minute, unnoticed(func(ctx context.Context, w *world) error { return upgrade(ctx, w, o) })},
		{"pods find Services by name", time.Minute, names},
	})
}

func upgrade(ctx context.Context, w *world, o cluster.Options) error {
	if err := w.Upgrade(ctx, o); err != nil {
		return err
	}
	said, start := "", time.Now()
	return w.Await(ctx, "the next versions", func(ctx context.Context) error {
		now, all, err := w.versions(ctx)
		if err == nil && now != said {
			w.Logf("measured: after %s: %s", time.Since(start).Round(time.Second), now)
			said = now
		}
		if err == nil && !all {
			err = errors.New(now)
		}
		return err
	})
}

// versions summarises the versions of the kubelets and static pods, and reports whether all are upgraded and no Node is cordoned.
func (w *world) versions(ctx context.Context) (now string, all bool, err error) {
	client, err := w.Client()
	if err != nil {
		return "", false, err
	}
	nodes, err := kube.List[corev1.Node](ctx, client, kube.Nodes, "", metav1.ListOptions{})
	if err != nil {
		return "", false, err
	}
	pods, err := kube.List[corev1.Pod](ctx, client, kube.Pods, "kube-system", metav1.ListOptions{})
	if err != nil {
		return "", false, err
	}
	count := map[string]int{}
	for _, n := range nodes {
		text := "kubelet " + n.Status.NodeInfo.KubeletVersion
		if n.Spec.Unschedulable {
			text += " cordoned"
		}
		count[text]++
	}
	for _, p := range pods {
		if p.Annotations[corev1.MirrorPodAnnotationKey] != "" {
			_, version, _ := strings.Cut(p.Spec.Containers[0].Image, ":")
			count[p.Spec.Containers[0].Name+" "+version]++
		}
	}
	all = true
	var texts []string
	for text, n := range count {
		texts = append(texts, fmt.Sprintf("%d %s", n, text))
		old := strings.Contains(text, options.Versions.Kubernetes) || *fromEtcd != *toEtcd && strings.Contains(text, *fromEtcd)
		all = all && !old && !strings.Contains(text, "cordoned")
	}
	slices.Sort(texts)
	return strings.Join(texts, ", "), all, nil
}
