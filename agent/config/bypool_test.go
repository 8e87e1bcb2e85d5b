package config

import (
	"fmt"
	"reflect"
	"testing"
)

func TestByPoolResolvesAsTheWholeLayer(t *testing.T) {
	whole := Layer{Name: "cluster.yaml", Data: []byte(`node: {maxPods: 9}
roles: {minion: {env: {TEAM: shop}}}
pools:
  a: &a {node: {maxPods: 20}}
  b: {<<: *a, env: {TEAM: b}}
  bad: {node: {maxPods: many}}
  <<: {merged: *a}
  empty:
`)}
	split := ByPool(whole)
	for _, pool := range []string{"", "a", "b", "bad", "merged", "empty"} {
		choice := Layer{Name: "user-data", Data: fmt.Appendf(nil, "pool: %q", pool)}
		got, want := ResolveFor("minion", split[pool], choice), ResolveFor("minion", whole, choice)
		if !reflect.DeepEqual(got.Readable, want.Readable) || !reflect.DeepEqual(got.Problems, want.Problems) {
			t.Errorf("pool %q: got %+v, %v; want %+v, %v", pool, got.Readable, got.Problems, want.Readable, want.Problems)
		}
		if pool != "" && len(got.Sections.Pools) != 1 {
			t.Errorf("pool %q still reads the sections %q", pool, got.Sections.Pools)
		}
	}
}
