package check

import (
	"fmt"
	"slices"
	"strings"

	"rekindle/agent/config"
	"rekindle/operator/directory"
)

// groups compares the groups of --user-data with the masters, and with the sections of cluster.yaml.
func (c *checker) groups() {
	if len(c.Groups) == 0 {
		return
	}

	masters := c.Config("master", "").Readable
	for _, g := range c.Groups {
		own := c.Config(g.Role, g.Pool)
		if directory.IsLaterMinor(own.Readable.Kubernetes.Version, masters.Kubernetes.Version) {
			c.add(Finding{Problem: own.At("kubernetes.version", config.Problem{Remedy: "no kubelet may be newer: set it only in cluster.yaml",
				Message: fmt.Sprintf("is %s, but the masters have %s", own.Readable.Kubernetes.Version, masters.Kubernetes.Version)})})
		}
		if strings.TrimRight(own.Readable.Store, "/") != strings.TrimRight(masters.Store, "/") {
			c.add(Finding{Problem: own.At("store", config.Problem{Warning: true, Remedy: "give all groups the same store",
				Message: fmt.Sprintf("is %s, but the masters have %s", own.Readable.Store, masters.Store)})})
		}
	}

	for _, pool := range c.Config("", "").Sections.Pools {
		if !slices.ContainsFunc(c.Groups, func(g directory.Group) bool { return g.Pool == pool }) {
			c.add(Finding{Problem: config.Problem{File: c.Place(directory.ClusterFile), Path: "pools." + pool, Warning: true,
				Message: "no group is in this pool", Remedy: "correct its name, or add the pool to the module"}})
		}
	}
}
