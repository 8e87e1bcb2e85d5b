package podnet

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/config"
	"rekindle/agent/host"
	"rekindle/agent/plan"
	"rekindle/internal/latest"
)

// podNode is a Reconciler for a node rooted in a temporary directory.
type podNode struct {
	*Reconciler
	t        *testing.T
	path     string
	firewall *Firewall
}

func newPodNode(t *testing.T) podNode {
	root := t.TempDir()
	if err := os.MkdirAll(filepath.Join(root, filepath.Dir(ConfigPath)), 0o755); err != nil {
		t.Fatal(err)
	}
	f := new(Firewall)
	return podNode{&Reconciler{Host: host.New(root), Node: "i-0abc", Logger: slog.New(slog.DiscardHandler),
		Network: latest.New[*plan.Network](), Own: latest.New[*corev1.Node](), Applied: latest.New[*plan.Plan](), Pods: latest.New[Pods](),
		Configured: func() config.PodCapacity { return config.PodCapacity{} },
		since:      time.Now(),
		protect:    func(want Firewall) error { *f = want; return nil },
	}, t, filepath.Join(root, ConfigPath), f}
}

func (p podNode) keeps(want *plan.Network, self *corev1.Node, pods ...string) {
	p.t.Helper()
	got, err := p.reconcile(p.t.Context(), want, self)
	if err != nil {
		p.t.Fatal(err)
	}
	if !slices.Equal(got, prefixes(pods...)) {
		p.t.Errorf("pods have %v, want %v", got, pods)
	}
	if len(pods) > 0 && !slices.Equal(p.firewall.Pods, got) || want.Mode == "none" && p.firewall.Pods != nil {
		p.t.Errorf("the firewall is for %v", p.firewall.Pods)
	}
	data, err := os.ReadFile(p.path)
	if len(pods) == 0 {
		if !os.IsNotExist(err) {
			p.t.Errorf("there is a CNI configuration: %v\n%s", err, data)
		}
		return
	}
	if n, own := Parse(data); !own || n.Node != p.Node || !slices.Equal(n.Pods, got) {
		p.t.Errorf("the CNI configuration says %+v: %s", n, data)
	}
}

func nodeWith(pods ...string) *corev1.Node {
	return &corev1.Node{Spec: corev1.NodeSpec{PodCIDRs: pods}}
}

func TestPodNetworkOfPrefixes(t *testing.T) {
	p := newPodNode(t)
	p.keeps(&plan.Network{Mode: "vpc", Pods: prefixes("10.0.3.16/28")}, nil, "10.0.3.16/28")
	p.keeps(&plan.Network{Mode: "vpc", Pods: prefixes("10.0.3.16/28", "10.0.3.64/28")}, nodeWith("100.96.1.0/24"), "10.0.3.16/28", "10.0.3.64/28")
}

// A node has no pod network until Kubernetes assigns a CIDR. It keeps that CIDR while the Node is unavailable and applies a new one
// immediately.
func TestPodNetworkOfOverlay(t *testing.T) {
	p := newPodNode(t)
	overlay := &plan.Network{Mode: "overlay", Pods: prefixes("100.96.0.0/11")}
	p.keeps(overlay, nil)
	p.keeps(overlay, nodeWith())
	p.keeps(overlay, nodeWith("100.96.1.0/24"), "100.96.1.0/24")
	p.keeps(overlay, nil, "100.96.1.0/24")
	p.keeps(overlay, nodeWith("100.96.7.0/24"), "100.96.7.0/24")
}

// A configuration left by another node or another network mode does not determine this node's overlay CIDR.
func TestPodNetworkOfAnotherTime(t *testing.T) {
	p := newPodNode(t)
	overlay := &plan.Network{Mode: "overlay", Pods: prefixes("100.96.0.0/11")}
	p.keeps(overlay, nodeWith("100.96.1.0/24"), "100.96.1.0/24")
	p.Node = "i-0def"
	p.keeps(overlay, nil)

	p.keeps(&plan.Network{Mode: "vpc", Pods: prefixes("10.0.3.16/28")}, nil, "10.0.3.16/28")
	if got, err := p.reconcile(t.Context(), overlay, nil); err != nil || len(got) > 0 {
		t.Errorf("an overlay with the addresses of a prefix: %v, %v", got, err)
	}
}

// The network waits for the images, or the Node would become Ready and get pods that cannot start. An existing network stays up.
func TestPodNetworkWaitsForImages(t *testing.T) {
	p := newPodNode(t)
	vpc := &plan.Network{Mode: "vpc", Pods: prefixes("10.0.3.16/28")}
	p.early = true
	if got, err := p.reconcile(t.Context(), vpc, nil); err != nil || len(got) != 1 || p.activeConfig() != "" {
		t.Errorf("during the first boot: %v, %v, and the container runtime uses %q", got, err, p.activeConfig())
	}
	p.early = false
	p.keeps(vpc, nil, "10.0.3.16/28")
	p.early = true
	p.keeps(&plan.Network{Mode: "vpc", Pods: prefixes("10.0.3.16/28", "10.0.3.64/28")}, nil, "10.0.3.16/28", "10.0.3.64/28")
}

// Without the firewall, pods could read the node's credentials.
func TestPodNetworkWithoutFirewall(t *testing.T) {
	p := newPodNode(t)
	p.protect = func(Firewall) error { return errors.New("nftables: not supported") }
	_, err := p.reconcile(t.Context(), &plan.Network{Mode: "vpc", Pods: prefixes("10.0.3.16/28")}, nil)
	if err == nil || !strings.Contains(err.Error(), "nf_tables") || p.activeConfig() != "" {
		t.Errorf("%v, and the container runtime uses %q", err, p.activeConfig())
	}
}

func TestPodNetworkOfOthers(t *testing.T) {
	p := newPodNode(t)
	none := &plan.Network{Mode: "none"}
	p.keeps(&plan.Network{Mode: "vpc", Pods: prefixes("10.0.3.16/28")}, nil, "10.0.3.16/28")
	p.keeps(none, nil)

	const theirs = `{"cniVersion":"1.0.0","name":"mine","plugins":[{"type":"bridge"}]}`
	if err := os.WriteFile(p.path, []byte(theirs), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := p.reconcile(t.Context(), none, nil); err != nil {
		t.Error(err)
	}
	if _, err := p.reconcile(t.Context(), &plan.Network{Mode: "vpc", Pods: prefixes("10.0.3.16/28")}, nil); err == nil || !strings.Contains(err.Error(), "network.mode") {
		t.Errorf("somebody else's file: %v", err)
	}
	if data, err := os.ReadFile(p.path); string(data) != theirs {
		t.Errorf("somebody else's file is now %q, %v", data, err)
	}
}

func TestPodNetworkDoubts(t *testing.T) {
	p := newPodNode(t)
	says := func(mode, want string) {
		t.Helper()
		err := p.checkActiveConfig(mode, p.activeConfig())
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %v, want %q", mode, err, want)
		}
	}
	says("none", "")
	p.since = time.Now().Add(-pluginTimeout - time.Second)
	says("none", "set network.mode to vpc or overlay")
	p.keeps(&plan.Network{Mode: "vpc", Pods: prefixes("10.0.3.16/28")}, nil, "10.0.3.16/28")
	says("vpc", "")
	first := filepath.Join(filepath.Dir(p.path), "05-cilium.conflist")
	if err := os.WriteFile(first, []byte("{}"), 0o644); err != nil {
		t.Fatal(err)
	}
	says("vpc", "05-cilium.conflist")
	says("none", "")
}

// Subscribers receive the pod network whenever the plan or the Node changes.
func TestPodNetworkIsTold(t *testing.T) {
	p := newPodNode(t)
	p.Network.Set(&plan.Network{Mode: "overlay", Pods: prefixes("100.96.0.0/11")}, nil)
	done := make(chan struct{})
	go func() { defer close(done); p.Run(t.Context()) }()
	t.Cleanup(func() { <-done })
	for _, pods := range []string{"100.96.1.0/24", "100.96.2.0/24"} {
		p.Own.Set(nodeWith(pods), nil)
		for {
			is, changed, _ := p.Pods.Get()
			if is.Mode == "overlay" && slices.Equal(is.Networks, prefixes(pods)) {
				break
			}
			select {
			case <-changed:
			case <-time.After(10 * time.Second):
				t.Fatalf("pods are in %+v, want %s", is, pods)
			}
		}
	}
}
