package directory

import (
	"fmt"
	"slices"
	"sync"

	"rekindle/agent/facts"
	"rekindle/agent/plan"
)

// planMemo serves all directories of a command, because they mostly have the same templates.
var planMemo = new(plan.Memo)

// The keys of a content's memo. Copies of a content share the memo, so a key names all that a copy may have changed.
type (
	roleKey   string
	configKey struct {
		role, pool, userData string
		hasFile              bool
	}
	planKey struct {
		configKey
		arch, version string
		facts         *facts.Facts
		digests       any // identifies the map; nil for a plan without programs
	}
)

type result[T any] struct {
	value T
	err   error
}

// remember returns what compute returns, and calls it once for a key. Callers must not change the value. memo may be nil.
func remember[T any](memo *sync.Map, key any, compute func() (T, error)) (T, error) {
	if memo == nil {
		return compute()
	}
	stored, _ := memo.Load(key)
	r, known := stored.(result[T])
	if !known {
		r.value, r.err = compute()
		memo.Store(key, r)
	}
	return r.value, r.err
}

func (c Content) configKey(role, pool string) configKey {
	key := configKey{role: role, pool: pool, hasFile: c.Has(ClusterFile)}
	own, _ := c.group(role, pool)
	for _, l := range slices.Concat(c.Overrides, own) {
		key.userData += fmt.Sprintf("%q %q\n", l.Name, l.Data)
	}
	return key
}
