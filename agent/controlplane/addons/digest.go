package addons

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"

	"rekindle/agent/controlplane/addons/objects"
)

// digests returns the key under which the inventory has an object's digest, and that digest. An object
// that moves to another file counts as changed.
func digests(o objects.Object) (key, digest string) {
	sum := func(parts ...any) string {
		text, _ := json.Marshal(parts) // the object was decoded from JSON
		return fmt.Sprintf("%.8x", sha256.Sum256(text))
	}

	name := []any{o.GroupVersionKind().GroupKind().String(), o.GetNamespace(), o.GetName()}
	if o.Hook().Exists() { // several hooks may have one name
		name = append(name, o.File, o.Hook().Events)
	}
	return sum(name...), sum(o.File, o.Object)
}

// accept records that an object has passed its review, and is about to be written.
func (i *inventory) accept(o *object) {
	if o.changed {
		i.digests[o.key], i.upgrading[o.addon()] = o.digest, true
	}
}

// forgetDigests drops the digests of all objects but the given ones.
func (i *inventory) forgetDigests(except []*object) {
	kept := map[string]bool{}
	for _, o := range except {
		kept[o.key] = true
	}
	maps.DeleteFunc(i.digests, func(key, _ string) bool { return !kept[key] })
}
