package cluster

import (
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"k8s.io/client-go/rest"

	"rekindle/agent/reasons"
	"rekindle/agent/status"
	"rekindle/test/machine/region"
	"rekindle/test/witness"
)

// Where a minion's clients find the cluster, with the default network for Services.
const (
	apiService = "100.64.0.1:443"
	dnsService = "100.64.0.10:53"
	apiProxy   = "127.0.0.1:6443"
)

// sandboxImage is the one image that every node has.
const sandboxImage = "registry.k8s.io/pause:3.10.1"

// ByName is the witness that asks the Service of Steady by its DNS name.
const ByName = "Service by name"

// Steady is a typical zero-downtime Deployment of the image %s. It has a disruption budget, and its pods keep serving while their
// endpoints are removed.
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
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1}
        lifecycle: {preStop: {sleep: {seconds: 5}}}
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

// Clients returns the witnesses of the API. They sit on a minion, and use the Service `kubernetes` and the node's proxy.
func (c *Cluster) Clients() witness.Options { return (&seats{cluster: c}).clients() }

// Users returns all witnesses: the Clients, new pods, and a visitor of Steady, which must exist.
func (c *Cluster) Users() witness.Options {
	s := &seats{cluster: c}
	o := s.clients()
	o.Checks = []witness.Check{
		witness.NewPods(o.Routes[0], sandboxImage),
		witness.Visitor(ByName, "http://steady.default.svc.cluster.local./hostname", s.dialByName),
	}
	return o
}

// seats keeps the witnesses on a minion until that ends, as Kubernetes keeps a pod.
type seats struct {
	cluster *Cluster

	mu          sync.Mutex
	looked      time.Time
	minion      *region.Machine // nil if there is none
	credentials witness.Credentials
}

func (s *seats) clients() witness.Options {
	healthy := func(ctx context.Context) bool {
		_, err := s.cluster.Command(ctx, "status", s.cluster.Store())
		return err == nil
	}
	return witness.Options{Routes: []*witness.Route{s.route("Service", apiService), s.route("proxy", apiProxy)}, Healthy: healthy}
}

func (s *seats) route(name, address string) *witness.Route {
	return &witness.Route{Name: name, Seat: func() (string, *rest.Config) {
		minion, credentials := s.current()
		if minion == nil || credentials.Config == nil {
			return "", nil
		}
		return minion.ID + credentials.ID, credentials.To(address, "kubernetes.default.svc", minion.Net.Dial)
	}}
}

func (s *seats) dialByName(ctx context.Context, network, address string) (net.Conn, error) {
	minion, _ := s.current()
	if minion == nil {
		return nil, witness.ErrMoved
	}
	return witness.Resolving(dnsService, minion.Net.Dial)(ctx, network, address)
}

// current returns the witnesses' minion and credentials. It looks for others once a second.
func (s *seats) current() (*region.Machine, witness.Credentials) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.looked) < time.Second {
		return s.minion, s.credentials
	}
	s.looked = time.Now()

	all := s.cluster.Machines()
	if !slices.Contains(all, s.minion) || isEnding(s.minion) {
		s.minion = nil
	}
	for _, m := range slices.Backward(all) {
		if s.minion == nil && m.Group == "minion" && isReady(m) {
			s.minion = m
		}
	}

	for _, m := range all {
		if m.Group != "master" || m.Up() != nil {
			continue
		}
		if data, err := os.ReadFile(m.Path("/etc/kubernetes/admin.conf")); err == nil && s.credentials.Offer(data) == nil {
			break
		}
	}
	return s.minion, s.credentials
}

func isEnding(m *region.Machine) bool {
	s, err := m.Status()
	return err != nil || slices.ContainsFunc(s.Warnings, func(w status.Warning) bool { return w.Reason == reasons.InstanceEnding })
}

func isReady(m *region.Machine) bool {
	s, err := m.Status()
	return err == nil && s.State == status.StateReady && !isEnding(m)
}
