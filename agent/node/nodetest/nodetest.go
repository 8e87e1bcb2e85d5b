// Package nodetest makes nodes for tests.
package nodetest

import (
	"testing"

	"rekindle/agent/config"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/versions"
	"rekindle/operator/directory/offline"
	"rekindle/roles"
)

// Planned returns a node of a role, whose cluster.yaml has more lines.
func Planned(t *testing.T, role, more string) *node.Node {
	t.Helper()
	base := "cluster: prod\nstore: s3://bucket/prod\njoin: {iamRoles: [x]}\nkubernetes: {version: 1.37.2}\nnetwork: {mode: overlay}\n"
	cfg, problems := config.Load(config.Layer{Name: "base", Data: []byte(base)}, config.Layer{Name: "more", Data: []byte(more)})
	if err := problems.Err(); err != nil {
		t.Fatal(err)
	}

	n := &node.Node{Inputs: &node.Inputs{Facts: offline.Example()}}
	n.Facts.Tags.Role, n.Facts.Tags.Cluster = role, "prod"
	var err error
	if n.Config, err = node.ResolveConfig(*cfg, n.Facts); err != nil {
		t.Fatal(err)
	}
	if n.Role, err = roles.Load(roles.Builtin(), nil, role); err != nil {
		t.Fatal(err)
	}
	if n.Want, err = plan.Make(plan.Input{Config: n.Config, Role: n.Role, Facts: n.Facts}); err != nil {
		t.Fatal(err)
	}
	if len(n.Want.Etcd) > 0 {
		n.Runs = versions.Server{Etcd: n.Config.Etcd.Version}
	}
	return n
}
