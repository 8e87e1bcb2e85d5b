package plan

import (
	"fmt"
	"io"
	"net/netip"
	"strconv"

	"go.yaml.in/yaml/v4"

	"rekindle/agent/config"
)

// Plan is the desired state of the machine.
type Plan struct {
	Cluster string `yaml:"cluster"`
	Role    string `yaml:"role"`
	Node    string `yaml:"node"` // the Kubernetes node name

	Network *Network `yaml:"network,omitempty"` // the pod network; nil without a kubelet

	Dirs   []Dir   `yaml:"dirs,omitempty"`
	Assets []Asset `yaml:"assets,omitempty"` // fetched concurrently with Etcd: both are network-bound

	Authorities []Authority `yaml:"authorities,omitempty"`
	Certs       []Cert      `yaml:"certs,omitempty"` // issued concurrently with Assets and Etcd

	Etcd  []Etcd `yaml:"etcd,omitempty"`
	Files []File `yaml:"files,omitempty"`
	Units []Unit `yaml:"units,omitempty"` // in the order in which they are started

	// Warnings point out things that work but that the operator may not expect.
	Warnings []string `yaml:"warnings,omitempty"`
}

// Network describes the node's pod network. Package podnet sets it up.
type Network struct {
	Mode string `yaml:"mode"` // "vpc", "overlay" or "none"; with "none" only Metadata counts
	// Pods holds the node's own networks in mode vpc. In mode overlay it holds the cluster's, which Kubernetes divides among nodes.
	Pods []netip.Prefix `yaml:"pods,omitempty"`
	// Direct lists the networks that pods reach without NAT, like other pods. All other destinations see the node's address.
	Direct []netip.Prefix `yaml:"direct,omitempty"`
	MTU    int            `yaml:"mtu,omitempty"` // of pods' interfaces; 0: the kernel's default
	// Metadata lets pods reach the instance metadata service.
	Metadata bool `yaml:"metadata,omitempty"`
}

// Mode is a file mode that prints as octal text.
type Mode uint32

// MarshalYAML prints "0644".
func (m Mode) MarshalYAML() (any, error) { return fmt.Sprintf("%04o", uint32(m)), nil }

// UnmarshalYAML reads what MarshalYAML prints.
func (m *Mode) UnmarshalYAML(node *yaml.Node) (err error) {
	*m, err = ParseMode(node.Value)
	return err
}

// ParseMode reads "0644" or "644", at most 07777.
func ParseMode(text string) (Mode, error) {
	n, err := strconv.ParseUint(text, 8, 12)
	if err != nil {
		return 0, fmt.Errorf("mode %q: not octal between 0 and 7777", text)
	}
	return Mode(n), nil
}

// Dir is a directory.
type Dir struct {
	Path string `yaml:"path"`
	Mode Mode   `yaml:"mode"`
}

// Asset is an object in the store and its destination on the node.
type Asset struct {
	Object string `yaml:"object"`           // its path in the manifest
	SHA256 string `yaml:"sha256,omitempty"` // empty when the plan was made without a manifest
	Path   string `yaml:"path"`             // the file, or with Unpack the directory
	Mode   Mode   `yaml:"mode,omitempty"`
	Unpack bool   `yaml:"unpack,omitempty"` // tar, tar.gz or tar.zst
	Shared bool   `yaml:"shared,omitempty"` // other programs may replace the unpacked files
}

// Authority lists the node's files for one of the cluster's CAs. Package pki defines the names.
type Authority struct {
	Name string `yaml:"name"`
	Path string `yaml:"path"`          // the certificates to trust, PEM; for service-account, the public keys
	Key  string `yaml:"key,omitempty"` // the private key, on nodes that sign; empty on those that only trust
	// Signer is the path for just the signing certificate, the first one in Path. Some programs reject a bundle, and Path holds two
	// certificates during a rotation. Empty if not needed.
	Signer string `yaml:"signer,omitempty"`
}

// Cert is a certificate that the node holds. It is issued and renewed when the plan is applied, by package pki: no plan
// holds key bytes.
type Cert struct {
	// Path is the certificate, or with Kubeconfig a kubeconfig that embeds it.
	Path string `yaml:"path"`
	// Key is the path of the private key; empty when it is stored in Path.
	Key           string   `yaml:"key,omitempty"`
	Authority     string   `yaml:"authority"`
	CommonName    string   `yaml:"commonName"`
	Organizations []string `yaml:"organizations,omitempty"`
	Names         []string `yaml:"names,omitempty"`      // subject alternative names: DNS names and IP addresses
	Usages        []string `yaml:"usages"`               // client, server
	Life          string   `yaml:"life"`                 // a Go duration, "720h0m0s"; renewed after two thirds of it
	Join          string   `yaml:"join,omitempty"`       // kind of request sent to a master; empty: this node signs it
	Kubeconfig    string   `yaml:"kubeconfig,omitempty"` // the API server's URL: Path is a kubeconfig for it
}

// Etcd is one etcd cluster's member on this node. When the plan is applied, package etcd decides whether to start, create, join or
// restore it, and merges the resulting settings over Base.
type Etcd struct {
	Name       string `yaml:"name"`   // of the cluster: "main" or "events"
	Member     string `yaml:"member"` // proposed member name; one kept in the data directory wins
	DataDir    string `yaml:"dataDir"`
	ConfigPath string `yaml:"configPath"`
	Version    string `yaml:"version"`   // etcd's, without "v"
	PeerURL    string `yaml:"peerURL"`   // advertised URL of the proposed member
	ClientURL  string `yaml:"clientURL"` // advertised URL of the proposed member

	// Domain is the suffix of member names in this cluster's URLs (see PeerURLOf and ClientURLOf). The names resolve through the
	// node's hosts file, not DNS.
	Domain     string `yaml:"domain"`
	Address    string `yaml:"address"` // this node's address, to which its member's name resolves
	Scheme     string `yaml:"scheme"`  // http or https
	ClientPort int    `yaml:"clientPort"`
	PeerPort   int    `yaml:"peerPort"`
	// ClientCert, ClientKey and TrustedCA are the paths of the agent's TLS files for this cluster; empty with http.
	ClientCert string `yaml:"clientCert,omitempty"`
	ClientKey  string `yaml:"clientKey,omitempty"`
	TrustedCA  string `yaml:"trustedCA,omitempty"`

	// Base is etcd's configuration file without what the decision adds: name, data-dir, initial-cluster* and the
	// advertised URLs.
	Base map[string]any `yaml:"base"`
	Unit string         `yaml:"unit,omitempty"` // the systemd unit that runs it; empty for a static pod
}

// Quota returns the bytes at which the member rejects writes, or 0 for etcd's default.
func (e Etcd) Quota() int64 {
	bytes, _ := strconv.ParseFloat(fmt.Sprint(e.Base["quota-backend-bytes"]), 64) // extraArgs and saved plans have other types
	return int64(bytes)
}

// File is a file with its content, or with the place to read it from when the plan is applied.
type File struct {
	Path    string     `yaml:"path"`
	Mode    Mode       `yaml:"mode"`
	Content string     `yaml:"content,omitempty"`
	From    config.Ref `yaml:"from,omitempty"`
	// KMS is the place of the agent's KMS provider, "first" or "last", in the EncryptionConfiguration that From names.
	KMS string `yaml:"kms,omitempty"`
	// Inputs are paths whose digest replaces InputsMark in Content. This restarts a static pod when files that it reads only at
	// startup change.
	Inputs []string `yaml:"inputs,omitempty"`
	// Exclusive is the unit that restarts something when this file changes: while it runs, only one node of the
	// cluster at a time changes the file.
	Exclusive string `yaml:"exclusive,omitempty"`
}

// InputsMark is the placeholder in a file's content for the digest of its inputs.
const InputsMark = "@inputs@"

// Desired states of a unit.
const (
	Started = "started" // enabled and running; a oneshot has run with its current inputs
	Enabled = "enabled" // started by systemd at boot; not touched now
	Stopped = "stopped" // neither enabled nor running
)

// Unit is a systemd unit and the state it must be in.
type Unit struct {
	Name  string `yaml:"name"`
	State string `yaml:"state"`
	// Enable makes systemd start it at boot, without the agent. Kubelet is not enabled: the agent starts it.
	Enable bool `yaml:"enable,omitempty"`
	// Inputs are the paths of files and assets; the unit restarts when their digest differs from the one recorded
	// after its last successful start.
	Inputs []string `yaml:"inputs,omitempty"`
	// Reload reloads the unit instead of restarting it.
	Reload bool `yaml:"reload,omitempty"`
	// Exclusive lets only one node in the cluster restart the unit at a time.
	Exclusive bool `yaml:"exclusive,omitempty"`
}

// Print writes the plan as YAML, contents as literal blocks. The same plan prints the same bytes.
func Print(w io.Writer, p *Plan) error {
	text, err := yaml.Dump(p, yaml.WithLineWidth(-1), yaml.WithQuotePreference(yaml.QuoteDouble))
	if err != nil {
		return fmt.Errorf("plan: %w", err)
	}
	_, err = w.Write(text)
	return err
}

// Read reads what Print wrote.
func Read(r io.Reader) (*Plan, error) {
	text, err := io.ReadAll(r)
	if err != nil {
		return nil, fmt.Errorf("plan: %w", err)
	}
	var p Plan
	if err := yaml.Load(text, &p, yaml.WithKnownFields()); err != nil {
		return nil, fmt.Errorf("plan: %w: print it again with `rekindle plan`", err)
	}
	return &p, nil
}
