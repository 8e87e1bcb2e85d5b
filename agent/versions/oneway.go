package versions

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"rekindle/agent/config"
)

// OneWay names a change in a server's configuration that the cluster could not take back by itself, or returns "".
func (r Record) OneWay(c *config.Config) string {
	switch {
	case Kubernetes.minorsAhead(c.Kubernetes.Version, r.versions(ofKubernetes)) > 0:
		return "Kubernetes " + c.Kubernetes.Version
	case Etcd.minorsAhead(c.Etcd.Version, r.versions(ofEtcd)) > 0:
		return "etcd " + c.Etcd.Version
	case r.NewKey(c.Kubernetes) != "":
		return "a new key for Secrets"
	case r.Networks != nil && !slices.Equal(r.Networks.Pods, NetworksOf(c.Kubernetes).Pods):
		return "other pod networks"
	}
	return ""
}

// MaxSkew is by how many minor versions a kubelet may be older than an API server.
const MaxSkew = 3

// HasLeft reports whether a kubelet of this version would be too old for the masters.
func (r Record) HasLeft(kubernetes string) bool {
	return Kubernetes.minorsAhead(kubernetes, r.versions(ofKubernetes)) < -MaxSkew
}

// HoldsKubeletsBack reports whether an instance is a master whose version still limits that of the kubelets.
func (r Record) HoldsKubeletsBack(instance string, now time.Time) bool {
	s := r.Servers[instance]
	return s.Kubernetes != "" && now.Sub(s.Seen) < maxAge
}

// minorsAhead returns by how many minor versions wanted is ahead of the oldest running one, or 0 if either is unknown.
func (s Software) minorsAhead(wanted string, running []string) int {
	want, oldest, err := s.compare(wanted, running)
	if err != nil || oldest == nil {
		return 0
	}
	return int(want.Minor()) - int(oldest.Minor())
}

// StorageOf returns a digest of where an API server keeps its objects, and with which keys. A master that changed these by itself could
// serve stale data, lose the key of a Secret, or decrypt all Secrets.
func StorageOf(c *config.Config) string {
	k := c.Kubernetes
	parts := slices.Concat(slices.Sorted(slices.Values(c.Etcd.Endpoints)), k.EncryptionKeys, []string{string(k.EncryptionConfig)})
	for _, flag := range []string{"etcd-servers", "etcd-servers-overrides", "encryption-provider-config"} {
		if value := k.APIServer.ExtraArgs[flag]; value != nil {
			parts = append(parts, flag+"="+*value)
		}
	}
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendf(nil, "%q", parts)))
}
