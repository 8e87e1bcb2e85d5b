package move

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"

	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/etcd"
	"rekindle/agent/pki"
	"rekindle/agent/rollout/annotation"
)

const (
	system     = "/api/v1/namespaces/kube-system/"
	systemApps = "/apis/apps/v1/namespaces/kube-system/"

	kopsController = "daemonsets/kops-controller"
)

// observer reads one cluster.
type observer struct {
	*Cluster
	keys     *keyspace
	api      *api
	masters  []string // the addresses of ours
	machines []string // the names and addresses of all Nodes
}

// Observe asks the cluster that has these members about itself. It changes nothing.
func Observe(ctx context.Context, e Etcd, members []etcd.Member, ours Ours) (*Cluster, error) {
	client, err := e.Dial(ctx, (&etcd.Lineage{Members: members}).Endpoints())
	if err != nil {
		return nil, err
	}
	defer client.Close()

	o, flags := &observer{Cluster: new(Cluster)}, Flags{}
	if ours.Plan != nil {
		flags = plannedFlags(ours.Plan, "kube-apiserver")
	}
	if o.keys, err = openKeyspace(ctx, client, members, ours.Prefix()); err != nil {
		return nil, err
	}
	servers, err := o.findServers(ctx, members)
	if err != nil {
		return nil, err
	}

	if ours.Authorities[pki.Kubernetes] == nil {
		return nil, errors.New("the store has no CA for Kubernetes: run `rekindle pki import` first")
	}
	if o.api, err = connect(ctx, ours.Authorities[pki.Kubernetes], servers, flags.list("secure-port", "6443")[0]); err != nil {
		return nil, err
	}
	defer o.api.client.CloseIdleConnections()

	if err := errors.Join(o.readNodes(ctx), o.readTool(ctx)); err != nil {
		return nil, err
	}
	if len(o.OldAPIs) > 0 {
		err = o.readOld(ctx)
	}
	return o.Cluster, err
}

// findServers returns the old API servers, or ours if there is none.
func (o *observer) findServers(ctx context.Context, members []etcd.Member) ([]string, error) {
	for _, m := range members {
		if m.IsOurs() {
			o.masters = append(o.masters, m.Address)
		}
	}
	all, err := o.keys.apiServers(ctx)
	o.OldAPIs = lacking(all, o.masters)
	if len(o.OldAPIs) > 0 {
		return o.OldAPIs, err
	}
	return all, err
}

func (o *observer) readNodes(ctx context.Context) error {
	var nodes corev1.NodeList
	if _, err := o.api.get(ctx, "/api/v1/nodes", &nodes); err != nil {
		return err
	}

	for _, n := range nodes.Items {
		o.machines = append(o.machines, n.Name)
		ourMaster := false
		for _, a := range n.Status.Addresses {
			o.machines = append(o.machines, a.Address)
			ourMaster = ourMaster || slices.Contains(o.masters, a.Address)
		}
		if n.Annotations[annotation.Report] != "" {
			o.Minions++
		}
		if ourMaster || n.Annotations[annotation.Report] != "" {
			continue
		}

		_, master := n.Labels[nodecontroller.LabelControlPlane]
		drained, err := o.isDrained(ctx, n)
		if err != nil {
			return err
		}
		o.OldNodes = append(o.OldNodes, Node{Name: n.Name, Master: master, Drained: drained})
	}
	return nil
}

func (o *observer) isDrained(ctx context.Context, n corev1.Node) (bool, error) {
	if !n.Spec.Unschedulable {
		return false, nil
	}

	var pods corev1.PodList
	_, err := o.api.get(ctx, "/api/v1/pods?fieldSelector="+url.QueryEscape("spec.nodeName="+n.Name), &pods)
	return !slices.ContainsFunc(pods.Items, func(p corev1.Pod) bool {
		stays := len(p.OwnerReferences) > 0 && slices.Contains([]string{"DaemonSet", "Node"}, p.OwnerReferences[0].Kind)
		return !stays && p.Status.Phase != corev1.PodSucceeded && p.Status.Phase != corev1.PodFailed
	}), err
}

// readTool recognises the old tool, and finds its controllers.
func (o *observer) readTool(ctx context.Context) error {
	for _, object := range []string{kopsController, "deployments/dns-controller"} {
		found, err := o.api.has(ctx, systemApps+object)
		if err != nil {
			return err
		}
		if found {
			o.Tool, o.Leftovers = Kops, append(o.Leftovers, object)
		}
	}

	found, err := o.api.has(ctx, system+"configmaps/kubeadm-config")
	if found {
		o.Tool = Kubeadm
	}
	return err
}

func (o *observer) readOld(ctx context.Context) error {
	old := &Old{Kubernetes: strings.TrimPrefix(o.api.version, "v"), Etcd: o.keys.version}
	o.Old = old

	names := slices.Clone(o.api.certificate.DNSNames)
	for _, ip := range o.api.certificate.IPAddresses {
		names = append(names, ip.String())
	}
	old.Names = lacking(names, slices.Concat(o.machines, o.OldAPIs))

	var dns corev1.Service
	_, errDNS := o.api.get(ctx, system+"services/kube-dns", &dns)
	old.DNS = dns.Spec.ClusterIP

	var errProxy, errSecrets error
	old.ProxyDaemonSet, errProxy = o.api.has(ctx, systemApps+"daemonsets/kube-proxy")
	old.Secrets, errSecrets = o.keys.secrets(ctx)
	return errors.Join(errDNS, errProxy, errSecrets, o.readFlags(ctx), o.readKeys(ctx), o.readRelabels(ctx))
}

// readRelabels finds out whether kops-controller can change Nodes. It removes the role labels that no tag of the instance names
// (cmd/kops-controller/controllers/node_controller.go), and EC2 refuses those tags on instances that read theirs from the metadata.
func (o *observer) readRelabels(ctx context.Context) error {
	if !slices.Contains(o.Leftovers, kopsController) {
		return nil
	}

	var role rbacv1.ClusterRole
	_, err := o.api.get(ctx, "/apis/rbac.authorization.k8s.io/v1/clusterroles/kops-controller", &role)
	o.Old.Relabels = slices.ContainsFunc(role.Rules, func(r rbacv1.PolicyRule) bool {
		return slices.Contains(r.Resources, "nodes") && slices.Contains(r.Verbs, "patch")
	})
	return err
}

// readFlags reads the mirror pods of the old masters.
func (o *observer) readFlags(ctx context.Context) error {
	var pods corev1.PodList
	_, err := o.api.get(ctx, system+"pods", &pods)
	for _, pod := range pods.Items {
		if !slices.Contains(o.OldAPIs, pod.Status.HostIP) {
			continue
		}
		if flags := flagsOf(pod, "kube-apiserver"); flags != nil {
			o.Old.APIServer = flags
		}
		if flags := flagsOf(pod, "kube-controller-manager"); flags != nil {
			o.Old.ControllerManager = flags
		}
	}
	return err
}

// readKeys reads what the old API server trusts. All API servers add their authorities to the ConfigMap.
func (o *observer) readKeys(ctx context.Context) error {
	var trust corev1.ConfigMap
	if _, err := o.api.get(ctx, system+"configmaps/extension-apiserver-authentication", &trust); err != nil {
		return err
	}
	// A missing or damaged bundle shows as a difference.
	o.Old.ClientCAs, _ = pki.ParseCertificates([]byte(trust.Data["client-ca-file"]))
	o.Old.ProxyCAs, _ = pki.ParseCertificates([]byte(trust.Data["requestheader-client-ca-file"]))

	var set struct{ Keys []struct{ Kid string } }
	_, err := o.api.get(ctx, "/openid/v1/jwks", &set)
	for _, k := range set.Keys {
		o.Old.TokenKeys = append(o.Old.TokenKeys, k.Kid)
	}
	return err
}
