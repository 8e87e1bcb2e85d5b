//go:build fleet

package fleet

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// pods is a Deployment that the cluster runs throughout.
const (
	replicas = 6
	pods     = `apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: default}
spec:
  replicas: %d
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: web
        image: %s
        args: [netexec, --http-port=8080]
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 2}
`
)

func (f *fleet) deploy(ctx context.Context) error {
	_, err := f.KubectlInput(ctx, fmt.Sprintf(pods, replicas, f.Agnhost()), "apply", "-f", "-")
	return err
}

// run checks that Kubernetes has exactly the live nodes, all Ready, and that all of the Deployment's replicas are ready on them.
func (f *fleet) run(ctx context.Context) error {
	if err := f.NodesReady(ctx, len(f.all())); err != nil {
		return err
	}
	ready, err := f.ReadyPods(ctx, "app=web")
	if err != nil {
		return err
	}
	there := ids(f.all())
	ready = slices.DeleteFunc(ready, func(p corev1.Pod) bool { return !slices.Contains(there, p.Spec.NodeName) })
	if len(ready) != replicas {
		return fmt.Errorf("%d pods are ready, not %d", len(ready), replicas)
	}
	return nil
}
