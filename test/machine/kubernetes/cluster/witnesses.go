package cluster

import (
	"context"
	"fmt"
	"net"
	"os"

	"k8s.io/client-go/rest"

	"rekindle/test/storm/witness"
)

// Where a minion's clients find the cluster, with the default network for Services.
const (
	apiService = "100.64.0.1:443"
	dnsService = "100.64.0.10:53"
)

// sandboxImage is the one image that every node has.
const sandboxImage = "registry.k8s.io/pause:3.10.1"

// ByName is the witness that asks the Service of Steady by its DNS name.
const ByName = "Service by name"

// Steady is a typical zero-downtime Deployment of the image %s. It has a disruption budget, and its pods keep serving while their
// endpoints are removed. Its probe is quick to pass, and fails after the 30 s that the default one takes.
const Steady = `apiVersion: apps/v1
kind: Deployment
metadata: {name: steady}
spec:
  replicas: 3
  selector: {matchLabels: {app: steady}}
  template:
    metadata: {labels: {app: steady}}
    spec:
      containers:
      - name: steady
        image: %s
        args: [netexec, --http-port=8080]
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, failureThreshold: 30}
        lifecycle: {preStop: {sleep: {seconds: 12}}} # among eleven machines on two cores, kube-proxy needs up to 8 s
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: steady}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: steady}}}
---
apiVersion: v1
kind: Service
metadata: {name: steady}
spec: {type: NodePort, selector: {app: steady}, ports: [{port: 80, targetPort: 8080}]}
`

// DeploySteady creates Steady, and waits for its pods.
func (c *Cluster) DeploySteady(ctx context.Context) error {
	if _, err := c.KubectlInput(ctx, fmt.Sprintf(Steady, c.Agnhost()), "apply", "-f", "-"); err != nil {
		return err
	}
	_, err := c.Kubectl(ctx, "rollout", "status", "deployment/steady", "--timeout=2m")
	return err
}

// Nodes returns the machines that are up and do not hang.
func (c *Cluster) Nodes() (all []witness.Node) {
	for _, m := range c.Machines() {
		if m.Up() == nil && !m.Hung() {
			all = append(all, witness.Node{ID: m.ID, Group: m.Group, Root: m.Path(""), Dial: m.Net.Dial})
		}
	}
	return all
}

// Clients returns the witnesses of the API. They sit on a minion, and use the Service `kubernetes` and the node's proxy.
func (c *Cluster) Clients() witness.Options {
	seats := &witness.Seats{Nodes: c.Nodes}
	status := func(ctx context.Context) (string, error) { return c.Command(ctx, "status", c.Store()) }
	apiProxy := fmt.Sprint("127.0.0.1:", c.APIPort)
	return witness.Options{Routes: []*witness.Route{seats.Route("Service", apiService), seats.Route("proxy", apiProxy)}, Status: status}
}

// Users returns all witnesses: the Clients, writers with HTTP/1.1, new pods, and a visitor of Steady, which must exist.
func (c *Cluster) Users() witness.Options {
	o, seats := c.Clients(), &witness.Seats{Nodes: c.Nodes}
	o.Checks = []witness.Check{
		witness.NewPods(o.Routes[0], sandboxImage),
		witness.Visitor(ByName, "http://steady.default.svc.cluster.local./hostname", seats.DialByName(dnsService)),
	}
	o.Checks = append(o.Checks, witness.HTTP1Writers(o.Routes[0])...)
	return o
}

// Outsiders returns witnesses that reach the API through its load balancer, and so need no minion.
func (c *Cluster) Outsiders() witness.Options {
	var credentials witness.Credentials
	seat := func() (string, *rest.Config) {
		if credentials.Config == nil {
			path, _ := c.Kubeconfig()
			if data, err := os.ReadFile(path); err != nil || credentials.Offer(data) != nil {
				return "", nil
			}
		}
		return credentials.ID, credentials.To(c.Front(), new(net.Dialer).DialContext)
	}
	return witness.Options{Routes: []*witness.Route{{Name: "balancer", Seat: seat}}}
}
