package witness

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"k8s.io/client-go/rest"

	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
)

// Node is a running instance, real or simulated.
type Node struct {
	ID, Group string
	Root      string // its file system, on the host
	Dial      Dial   // connects from its network
}

// Status returns what its agent has last written.
func (n Node) Status() (*status.Status, error) {
	data, err := os.ReadFile(filepath.Join(n.Root, "run/rekindle/status.json"))
	if err != nil {
		return nil, err
	}
	return status.Parse(data)
}

// state returns the agent's state, or "" if the node is about to go or has gone.
func (n Node) state() status.State {
	s, err := n.Status()
	if err != nil || slices.ContainsFunc(s.Warnings, func(w status.Warning) bool { return w.Reason == reasons.InstanceEnding }) {
		return ""
	}
	return s.State
}

// Seats keeps witnesses on a node of the group minion until that ends, as Kubernetes keeps a pod. They get a master's kubeconfig.
type Seats struct {
	Nodes func() []Node // oldest first
	JSON  bool          // the API server is a stand-in, which knows no protobuf

	mu          sync.Mutex
	looked      time.Time
	minion      Node // zero if there is none
	credentials Credentials
}

// Route returns a route to an address, as the minion reaches it.
func (s *Seats) Route(name, address string) *Route {
	return &Route{Name: name, Seat: func() (string, *rest.Config) {
		minion, credentials := s.current()
		if minion.ID == "" || credentials.Config == nil {
			return "", nil
		}
		config := credentials.To(address, minion.Dial)
		if s.JSON {
			config.ContentType = "application/json"
		}
		return minion.ID + credentials.ID, config
	}}
}

// DialByName returns a Dial from the minion that asks a DNS server for each connection.
func (s *Seats) DialByName(server string) Dial {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		minion, _ := s.current()
		if minion.ID == "" {
			return nil, ErrMoved
		}
		return resolving(server, minion.Dial)(ctx, network, address)
	}
}

// current returns the witnesses' minion and credentials. It looks for others once a second.
func (s *Seats) current() (Node, Credentials) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.looked) < time.Second {
		return s.minion, s.credentials
	}
	s.looked = time.Now()

	all := s.Nodes()
	if !slices.ContainsFunc(all, func(n Node) bool { return n.ID == s.minion.ID && n.state() != "" }) {
		s.minion = Node{}
	}
	for _, n := range slices.Backward(all) {
		if s.minion.ID == "" && n.Group == "minion" && n.state() == status.StateReady {
			s.minion = n
		}
	}

	for _, n := range all {
		if data, err := os.ReadFile(filepath.Join(n.Root, "etc/kubernetes/admin.conf")); err == nil && s.credentials.Offer(data) == nil {
			break
		}
	}
	return s.minion, s.credentials
}
