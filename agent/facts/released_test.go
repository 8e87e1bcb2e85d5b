package facts

import (
	"testing"

	"rekindle/internal/released"
)

// The tags that named a node's cluster and role in every release are still read.
func TestReleasedTags(t *testing.T) {
	have := []string{TagCluster, TagRole, tagLegacyCluster, tagClusterPrefix + "*"}
	for name, role := range roleOfTag {
		have = append(have, tagRolePrefix+name+" means "+role)
	}
	released.Check(t, "tag", have)
}
