package restart

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"rekindle/agent/node"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"rekindle/agent/nodes"
	"rekindle/agent/plan"
)

// staticPods is the kubelet's static pod directory.
const staticPods = "/etc/kubernetes/manifests/"

// baseline returns a check, for after a restart, that all parts that are healthy now have recovered. It ignores parts that are already
// unhealthy, such as a Node waiting for a CNI plugin.
func (r *Coordinator) baseline(ctx context.Context, n *node.Node) func(context.Context) error {
	healthy := map[string]bool{}
	for name, err := range r.parts(ctx, n) {
		healthy[name] = err == nil
	}
	return func(ctx context.Context) error {
		var errs []error
		now := r.parts(ctx, n)
		for _, name := range slices.Sorted(maps.Keys(now)) {
			if healthy[name] && now[name] != nil {
				errs = append(errs, fmt.Errorf("%s: %w", name, now[name]))
			}
		}
		return errors.Join(errs...)
	}
}

// parts returns the health of the node's exclusive units, static pods and Node, by name. A nil error means healthy.
func (r *Coordinator) parts(ctx context.Context, n *node.Node) map[string]error {
	all := map[string]error{}
	for _, u := range n.Want.Units {
		if !u.Exclusive || u.State != plan.Started {
			continue
		}
		state, err := r.Units.State(ctx, u.Name)
		if err == nil && state.Active != "active" {
			err = fmt.Errorf("it is %s", state.Active)
		}
		all[u.Name] = err
	}
	for _, f := range n.Want.Files {
		if !strings.HasPrefix(f.Path, staticPods) {
			continue
		}
		var pod corev1.Pod
		if yaml.Unmarshal([]byte(f.Content), &pod) != nil {
			continue // the plan's check has refused it
		}
		for _, c := range pod.Spec.Containers {
			if c.LivenessProbe != nil && c.LivenessProbe.HTTPGet != nil && c.LivenessProbe.HTTPGet.Host != "" {
				err := probeLiveness(ctx, c.LivenessProbe.HTTPGet)
				if err != nil {
					if cause := r.Host.PodCause(pod.Namespace, pod.Name+"-"+n.Want.Node, c.Name); cause != "" {
						err = errors.New(cause)
					}
				}
				all[pod.Name+"/"+c.Name] = err
			}
		}
	}
	if own, _, _ := r.OwnNode.Get(); own != nil {
		if says := nodes.Status(own, nil); !says.Ready {
			all["Node"] = errors.New(says.Message)
		} else {
			all["Node"] = nil
		}
	}
	return all
}

// probeLiveness runs a liveness probe. Like the kubelet, it does not verify the server's identity.
func probeLiveness(ctx context.Context, probe *corev1.HTTPGetAction) error {
	scheme := cmp.Or(strings.ToLower(string(probe.Scheme)), "http")
	url := scheme + "://" + net.JoinHostPort(probe.Host, probe.Port.String()) + probe.Path
	return node.Probe(ctx, url, &tls.Config{InsecureSkipVerify: true}) //nolint:gosec // the request reveals nothing
}
