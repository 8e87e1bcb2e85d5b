package convert

import (
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/util/version"

	"rekindle/agent/config"
)

// kubernetesVersion sets the version, or says how to get to one that masters can run. It returns the minor version that is set.
func (c *converter) kubernetesVersion(f *field, tool string) (minor uint) {
	p := at("kubernetes.version")
	v, err := version.ParseGeneric(f.String()[strings.LastIndex(f.String(), "/")+1:]) // kOps also takes the URL of a build
	switch {
	case err != nil || v.Major() != 1:
		const todo = "cluster.yaml has an example: set kubernetes.version to the one that the API server runs"
		if f == nil {
			c.todo("kubernetesVersion", todo)
		}
		c.person(f, todo)
	case v.Minor() < config.OldestMinor:
		c.person(f, fmt.Sprintf("1.%d is too old. With %s, upgrade to %s first, and then set kubernetes.version", v.Minor(), tool, upgrades(v.Minor())))
		c.imply(p, fmt.Sprintf("1.%d.0", config.OldestMinor))
		return config.OldestMinor
	case v.Minor() > config.NewestMinor:
		c.person(f, fmt.Sprintf("this release knows Kubernetes up to 1.%d: use a newer one", config.NewestMinor))
	default:
		if strings.TrimPrefix(f.String(), "v") != v.String() {
			c.person(f, "it names a pre-release or a build of its own, and kubernetes.version has that release: check it")
		}
		c.set(f, p, fmt.Sprintf("1.%d.%d", v.Minor(), v.Patch()))
		c.imply(p, fmt.Sprintf("1.%d.%d", v.Minor(), v.Patch()))
		return v.Minor()
	}
	c.imply(p, config.ExampleVersion)
	return config.ExampleMinor
}

// upgrades lists the minor versions after one, up to the oldest that masters run. Kubernetes allows none to be skipped.
func upgrades(from uint) string {
	var all []string
	for minor := from + 1; minor <= config.OldestMinor; minor++ {
		all = append(all, fmt.Sprintf("1.%d", minor))
	}
	return strings.Join(all, ", then ")
}

// etcdVersion reads a version, or the tag of an image such as 3.6.5-0.
func (c *converter) etcdVersion(f *field) {
	if !c.usable(f) {
		return
	}
	switch v, err := version.ParseGeneric(f.String()); {
	case err != nil || v.Major() != 3:
		c.person(f, "set etcd.version to the one that etcd runs")
	case v.Minor() < config.OldestEtcdMinor:
		c.person(f, fmt.Sprintf("3.%d is too old: upgrade etcd to 3.5.26 or later first, and then set etcd.version", v.Minor()))
	case v.Minor() > config.NewestEtcdMinor:
		c.person(f, fmt.Sprintf("this release knows etcd up to 3.%d: use a newer one", config.NewestEtcdMinor))
	default:
		c.set(f, at("etcd.version"), fmt.Sprintf("3.%d.%d", v.Minor(), v.Patch()))
	}
}
