package storm

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"rekindle/test/storm/drawn"
)

const plainConfig = "cluster: demo\nkubernetes: {version: 1.37.2}\n"

func TestSeedsDrawEveryTraitAndOnlyValidWorlds(t *testing.T) {
	seen := map[[2]string]bool{}
	for seed := range uint64(40) {
		world := DrawTraits(seed).possible(true, 0)
		for name, value := range world {
			seen[[2]string{name, value}] = true
		}
		if !world.settings().areValidOver([]byte(plainConfig)) {
			t.Errorf("the agent refuses the world %s", world)
		}
	}

	for _, one := range traits {
		for _, value := range one.values {
			if !seen[[2]string{one.name, value}] {
				t.Errorf("40 seeds lack %s=%s", one.name, value)
			}
		}
	}
}

// A new field that takes a new form of text needs an entry in drawn.texts.
func TestEveryFieldCanBeDrawn(t *testing.T) {
	// These take a certificate, or need a second field or a device.
	needMore := []string{"etcd.replica.region", "pki.seal", "proxy.ca", "volumes.attached"}
	valid := func(one drawn.Setting) bool { return settings{one.Path: one.Value}.areValidOver([]byte(plainConfig)) }

	random := rand.New(rand.NewPCG(1, 1))
	for _, path := range slices.Sorted(maps.Keys(drawn.Fields())) {
		if _, found := drawn.Field(random, path, valid); found == slices.Contains(needMore, path) {
			t.Errorf("%s: got a valid value: %t, want %t", path, found, !found)
		}
	}
}
