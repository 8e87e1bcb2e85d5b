// Package downgrade finds what makes it unsafe for the masters to go back one minor version of Kubernetes with the data that they have.
// Package versions decides whether the record of the cluster allows that at all.
package downgrade

import (
	"context"
	"errors"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"rekindle/agent/config"
	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/kube"
	"rekindle/agent/plan"
	"rekindle/agent/plan/served"
	"rekindle/internal/human"
)

// Master is a master's plan, with its version of Kubernetes.
type Master struct {
	Version string
	Plan    *plan.Plan
}

func (m Master) api() served.API {
	return served.By(m.Version, strings.Join(m.Plan.APIServerFlag("runtime-config"), ","))
}

func (m Master) gates() (_ served.Gates, known bool) {
	return served.GatesOf(config.MinorOf(m.Version), m.Plan.APIServerGates())
}

// Obstacles returns the settings that keep a master from going back, each with its remedy. Kubernetes promises nothing for what alpha
// features store.
func (m Master) Obstacles() (all []string) {
	gates, known := m.gates()
	if !known {
		return []string{"this release of rekindle does not know the APIs of Kubernetes " + m.Version + ": upgrade the agent first"}
	}

	for _, name := range gates.Alpha() {
		all = append(all, "the alpha feature gate "+name+" is on: remove what uses it, and publish without it first")
	}
	for _, name := range m.api().AlphaSwitches() {
		all = append(all, "runtime-config turns on alpha APIs with "+name+": delete their objects, and publish without it first")
	}
	return all
}

// Check returns an error if a master may not go back from one plan to another. It asks the API server, and no answer is a refusal.
func Check(ctx context.Context, client *kube.Client, from, to Master) error {
	refusals := from.Obstacles()

	nodes, err := newerNodes(ctx, client, to.Version)
	if len(nodes) > 0 {
		refusals = append(refusals, fmt.Sprintf("the kubelet is newer on %s: terminate those nodes, or publish `version: %s, nodeVersion: %s` "+
			"and wait for the roll-out", some(nodes), from.Version, to.Version))
	}
	gates, _ := to.gates() // the agent knows each version that it can go back to
	for _, kind := range to.api().Lacks(from.api(), gates) {
		if err != nil {
			break
		}
		var names []string
		names, err = objectsOf(ctx, client, kind)
		if len(names) > 0 {
			refusals = append(refusals, fmt.Sprintf("that version does not serve %s: delete %s; if an add-on has these objects, first publish "+
				"Kubernetes %s without them", kind, some(names), from.Version))
		}
	}

	if err != nil {
		refusals = append(refusals, fmt.Sprintf("the API server does not answer (%v): repair it, or roll the data back too "+
			"(docs/guides/upgrade-kubernetes.md)", err))
	}
	if len(refusals) > 0 {
		return fmt.Errorf("the masters cannot go back to Kubernetes %s: %s", to.Version, strings.Join(refusals, "; "))
	}
	return nil
}

// maxNames is how many nodes or objects a refusal names.
const maxNames = 5

func some(names []string) string {
	return strings.Join(names[:min(len(names), maxNames)], ", ") + human.When(len(names) > maxNames, " and others")
}

// newerNodes names the Nodes whose kubelet has a later minor version. A master's kubelet goes back with its own API server.
func newerNodes(ctx context.Context, client *kube.Client, version string) (names []string, err error) {
	nodes, err := kube.List[corev1.Node](ctx, client, kube.Nodes, "", metav1.ListOptions{})
	for _, n := range nodes {
		_, isMaster := n.Labels[nodecontroller.LabelControlPlane]
		if !isMaster && config.MinorOf(n.Status.NodeInfo.KubeletVersion) > config.MinorOf(version) {
			names = append(names, n.Name)
		}
	}
	return names, err
}

// ownSigner marks the ClusterTrustBundle that the controller manager makes by itself (k8s.io/kubernetes/pkg/controller/certificates).
const ownSigner = "kubernetes.io/kube-apiserver-serving"

// object is the part of any object that objectsOf reads.
type object struct {
	Metadata metav1.ObjectMeta `json:"metadata"`
	Spec     struct {
		SignerName string `json:"signerName"`
	} `json:"spec"`
}

// objectsOf names some of the objects that users have made of a kind.
func objectsOf(ctx context.Context, client *kube.Client, kind schema.GroupKind) (names []string, err error) {
	resource, err := client.FindAnyVersion(ctx, kind)
	var objects []object
	if err == nil {
		objects, err = kube.List[object](ctx, client, resource, "", metav1.ListOptions{Limit: 4 * maxNames})
	}
	if errors.Is(err, kube.ErrNoKind) || apierrors.IsMethodNotSupported(err) { // it is off, or a request that is never stored
		return nil, nil
	}

	for _, o := range objects {
		if o.Spec.SignerName != ownSigner {
			names = append(names, human.Join("/", o.Metadata.Namespace, o.Metadata.Name))
		}
	}
	return names, err
}
