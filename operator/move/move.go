package move

import (
	"crypto/x509"

	"rekindle/agent/config"
	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/pki"
	"rekindle/agent/plan"
	"rekindle/agent/plan/encryption"
)

// Facts is all that is known about a move.
type Facts struct {
	Record  *etcd.Lineage // nil until the cluster is adopted
	Backups []backup.Entry
	MovedIn bool // the store's cluster came from another tool
	Ours    Ours
	// BeginsEmpty is set while `pki import --new-cluster` lets the first master create a cluster.
	BeginsEmpty bool

	// Cluster is nil if the cluster was not asked, or Unreachable says why it did not answer.
	Cluster     *Cluster
	Unreachable error
}

// Ours is what the store's masters are.
type Ours struct {
	Authorities map[string]*pki.Authority // those that the store has
	Config      *config.Config            // nil if nothing is published
	Plan        *plan.Plan
	// Encryption is the file that kubernetes.encryptionConfig names. It is nil without one, or if EncryptionError says why not.
	Encryption      *encryption.File
	EncryptionError error
}

// The tools.
const (
	Kops    = "kOps"
	Kubeadm = "kubeadm"
)

// Cluster is what the living cluster says about itself.
type Cluster struct {
	Tool      string   // "" if it is neither
	Old       *Old     // nil once no old API server runs
	OldAPIs   []string // the addresses of the old API servers that run
	OldNodes  []Node
	Minions   int      // Nodes that agents run, apart from the masters
	Leftovers []string // the old tool's controllers, as KIND/NAME
}

// Node is a Node that no agent runs.
type Node struct {
	Name    string
	Master  bool
	Drained bool // cordoned, with only the pods of DaemonSets and static ones
}

// Old describes the old control plane.
type Old struct {
	Kubernetes, Etcd             string // versions
	APIServer, ControllerManager Flags  // nil if the component has no static pod
	Names                        []string
	ClientCAs, ProxyCAs          []*x509.Certificate
	TokenKeys                    []string // their IDs
	DNS                          string   // the address of the Service kube-dns
	ProxyDaemonSet               bool
	Relabels                     bool                         // kops-controller may patch Nodes
	Secrets                      map[string]encryption.Secret // one for each provider that encrypts; "" is none
}
