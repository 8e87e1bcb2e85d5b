//go:build kubernetes

package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"rekindle/test/machine/kubernetes/cluster"
	"rekindle/test/storm/witness"
)

var balancerScenes = []step{
	{"four nodes are Ready", bootLimit, launch(1, 3)},
	{"the controller is installed", 6 * time.Minute, install("load-balancers", "deployment/aws-load-balancer-controller")},
	{"an Ingress and a Service answer", 5 * time.Minute, func(ctx context.Context, w *world) error {
		service := strings.Replace(fmt.Sprintf(cluster.Steady, w.Agnhost()), "type: NodePort", "type: LoadBalancer", 1)
		if err := w.applyText(ctx, service+ingress); err != nil {
			return err
		}
		_, err := w.visitors(ctx)
		return err
	}},
	{"no request fails while their nodes are replaced", 15 * time.Minute, replaceBehindBalancers},
	{"they are deleted with their objects", 3 * time.Minute, func(ctx context.Context, w *world) error {
		_, err := w.Kubectl(ctx, "delete", "ingress/steady", "service/steady")
		if left := w.Cloud.LoadBalancers(); err == nil && len(left) > 0 {
			err = fmt.Errorf("got %v, want no load balancer", left)
		}
		return err
	}},
}

const ingress = `
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: steady}
spec:
  ingressClassName: alb
  rules:
  - http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: steady, port: {number: 80}}}}]}
`

// visitors returns a witness for each load balancer, once both answer.
func (w *world) visitors(ctx context.Context) (all []witness.Check, err error) {
	if _, err := w.Kubectl(ctx, "rollout", "status", "deployment/steady"); err != nil {
		return nil, err
	}
	for _, kind := range []string{"service", "ingress"} {
		name, err := w.until(ctx, anything, "get", kind, "steady", "-o", "jsonpath={.status.loadBalancer.ingress[0].hostname}")
		if err != nil {
			return nil, err
		}

		url := "http://" + name + "/hostname"
		err = w.Await(ctx, url, func(ctx context.Context) error {
			said, err := fetch(ctx, url)
			if !strings.HasPrefix(said, "steady-") { // until a target is healthy, the load balancer answers itself
				return errors.Join(err, fmt.Errorf("got %q, want a pod's name", said))
			}
			w.Logf("%s: %s", url, said)
			return nil
		})
		if err != nil {
			return nil, err
		}
		all = append(all, witness.Visitor(kind, url, nil))
	}
	return all, nil
}

func replaceBehindBalancers(ctx context.Context, w *world) error {
	visitors, err := w.visitors(ctx)
	if err != nil {
		return err
	}

	users := w.Users()
	users.Checks = append(users.Checks, visitors...)
	seen, err := w.witnessed(ctx, users, func(ctx context.Context) error { return w.replace(ctx, "minion") })
	return errors.Join(err, seen.Unharmed())
}
