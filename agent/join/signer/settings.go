package signer

import (
	"net/netip"
	"slices"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/join/podidentity"
	"rekindle/agent/node"
	"rekindle/agent/plan"
)

// Settings are what the join server takes from the configuration and the plan.
type Settings struct {
	Cluster   string
	Addresses []netip.Addr
	Join      config.Join
	Authority plan.Authority // signs for other nodes
	Life      time.Duration  // of their certificates
	IAM       []config.IAMIdentity
	Pods      podidentity.MasterSettings
}

// SettingsOf returns a node's settings, and whether its plan gives it the authority's key and a serving certificate.
func SettingsOf(n *node.Node) (s Settings, signs bool) {
	authority, hasKey := node.SigningAuthority(n.Want)
	serves := slices.ContainsFunc(n.Want.Certs, func(c plan.Cert) bool { return c.Path == joinCertPath })

	roles := slices.Clone(n.Config.Access.Pods)
	for i, pods := range roles {
		roles[i].Role = pods.ARN(n.Facts.Instance.Partition, n.Facts.Instance.AccountID)
	}

	return Settings{
		Cluster:   n.Config.Cluster,
		Addresses: n.Addresses(),
		Join:      n.Config.Join,
		Authority: authority,
		Life:      n.Config.PKI.Life,
		IAM:       n.Config.Access.IAM,
		Pods:      podidentity.MasterSettings{Cluster: n.Config.Cluster, Roles: roles, API: n.API()},
	}, hasKey && serves
}
