package plan

import (
	"maps"
	"path"
	"strings"

	"rekindle/agent/config"
)

// fipsMode is the components' GODEBUG. With fips140=only they would panic, etcd on the SHA-1 of its IDs (etcd-io/etcd#21673).
const fipsMode = "fips140=on"

// withFIPSMode returns the environment of the kubelet and containerd. Go takes the last of two settings, so the operator's own wins.
func withFIPSMode(c *config.Config, env map[string]string) map[string]string {
	if !c.FIPS {
		return env
	}
	with := map[string]string{}
	maps.Copy(with, env)
	with["GODEBUG"] = strings.TrimSuffix(fipsMode+","+env["GODEBUG"], ",")
	return with
}

// etcdInFIPSMode changes the members' rendered pods and units, so an overlay's own template gets it too.
func (m *maker) etcdInFIPSMode() {
	if !m.config.FIPS {
		return
	}
	for _, member := range m.plan.Etcd {
		if at := m.find(path.Join(manifestsDir, "etcd-"+member.Name+".yaml")); at >= 0 {
			m.fail(m.extendPod(&m.plan.Files[at], config.Component{}, nil))
		}
		if at := m.find(path.Join(unitsDir, member.Unit)); at >= 0 {
			unit := &m.plan.Files[at]
			unit.Content = strings.Replace(unit.Content, "[Service]\n", "[Service]\nEnvironment=GODEBUG="+fipsMode+"\n", 1)
		}
	}
}

// imageTag returns a version as a tag can have it. Kubernetes' own build and kubeadm do the same.
func imageTag(version string) string { return strings.ReplaceAll(version, "+", "_") }
