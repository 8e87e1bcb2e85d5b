package doctor

import (
	"strings"
	"testing"

	"rekindle/agent/store"
)

func TestWeakenedKeysAreFound(t *testing.T) {
	const ours, buckets = "arn:aws:kms:us-east-1:123456789012:key/mrk-1", "arn:aws:kms:us-east-1:123456789012:key/2"
	for name, c := range map[string]struct {
		versions     []string
		wanted, want string
	}{
		"never encrypted":         {versions: []string{"", ""}},
		"encrypted later":         {versions: []string{ours, ""}, wanted: "alias/pki"},
		"in the second region":    {versions: []string{ours}, wanted: "arn:aws:kms:us-west-2:123456789012:key/mrk-1"},
		"rewritten twice":         {versions: []string{"", "", ours}, want: "rewritten without its KMS key " + ours},
		"encrypted again":         {versions: []string{ours, "", ours}, want: "has a version of"},
		"without versions":        {versions: []string{""}, wanted: "alias/pki", want: "not encrypted with pki.kmsKey"},
		"with the bucket's other": {versions: []string{buckets, ours}, wanted: ours, want: "rewritten without its KMS key"},
		"with ours again":         {versions: []string{ours, buckets, ours}, wanted: ours, want: "has a version of"},
	} {
		var versions []store.Protection
		for _, key := range c.versions {
			versions = append(versions, store.Protection{KMSKey: key})
		}
		got := problems(judgeProtections("pki/private/etcd.json", versions, c.wanted))
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
