package member

import (
	"testing"

	"rekindle/agent/etcd"
	"rekindle/agent/facts"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/store"
)

// local returns an instance's only member.
func local(t *testing.T, records store.Store, instance string, member plan.Etcd) Local {
	m, _ := telling(t)
	return Local{Members: m, settings: Settings{Members: []plan.Etcd{member}},
		cloud:      node.Cloud{Instance: facts.Instance{ID: instance}, Records: records},
		reconciler: &etcd.Reconciler{Records: records, Instance: instance}}
}
