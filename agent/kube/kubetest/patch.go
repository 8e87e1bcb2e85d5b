package kubetest

import (
	"encoding/json"
	"errors"
	"slices"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
)

// patched applies a JSON merge patch (RFC 7386).
func patched(current, patch Object) (next Object, err error) {
	was, errWas := json.Marshal(current)
	change, errChange := json.Marshal(patch)
	merged, errMerge := jsonpatch.MergePatch(was, change)
	err = errors.Join(errWas, errChange, errMerge, json.Unmarshal(merged, &next))
	return next, err
}

// mergeConditions converts a strategic merge patch of conditions to a plain merge patch. It merges by type; "$patch" deletes an entry.
func mergeConditions(current, patch Object) {
	status, _ := current["status"].(Object)
	patchStatus, _ := patch["status"].(Object)
	all, _ := status["conditions"].([]any)
	for _, change := range patchStatus["conditions"].([]any) {
		change := change.(Object)
		all = slices.DeleteFunc(slices.Clone(all), func(c any) bool { return c.(Object)["type"] == change["type"] })
		if change["$patch"] != "delete" {
			all = append(all, change)
		}
	}
	patchStatus["conditions"] = all
}
