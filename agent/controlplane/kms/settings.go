package kms

import (
	"net"
	"strconv"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/controlplane/etcdcheck"
	"rekindle/agent/node"
)

// Settings are what a Rewriter takes from the configuration and the plan.
type Settings struct {
	Endpoints        []string // of etcd, as this node's API server has them
	Plaintext        bool     // etcd has no TLS
	Prefix           string   // of Kubernetes' keys in etcd
	EncryptionConfig config.Ref
	Keys             []string      // a change restarts the Rewriter, which begins with a pass
	Interval         time.Duration // between two passes
}

// SettingsOf returns a master's settings.
func SettingsOf(n *node.Node) Settings {
	c := &n.Config
	s := Settings{Endpoints: c.Etcd.Endpoints, Plaintext: c.Etcd.Plaintext, Prefix: etcdcheck.Prefix(n.Want),
		EncryptionConfig: c.Kubernetes.EncryptionConfig, Keys: c.Kubernetes.EncryptionKeys, Interval: c.Timeouts.Resync}

	for _, member := range n.Want.Etcd {
		if member.Name == "main" && len(s.Endpoints) == 0 {
			s.Endpoints = []string{member.Scheme + "://" + net.JoinHostPort(member.Address, strconv.Itoa(member.ClientPort))}
		}
	}
	return s
}
