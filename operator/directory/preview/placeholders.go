package preview

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"rekindle/agent/plan"
	"rekindle/operator/directory"
)

// lostValues names the placeholders that stay in next, although the newest publication gives them a value.
func (s Store) lostValues(next directory.Content) (all []string) {
	lost, now := maps.Clone(s.Newest.Config("master", "").Readable.Env), next.Config("master", "").Readable.Env
	maps.DeleteFunc(lost, func(name, value string) bool { return now[name] != "" || strings.Contains(value, "%%") })
	if len(lost) == 0 {
		return nil
	}

	render := next.AddonReader(next.Arches()[0])
	for _, path := range next.Addons() {
		text, _ := render(path) // a check has reported the error
		for _, name := range slices.Sorted(maps.Keys(plan.Placeholders(text))) {
			if _, had := lost[name]; had && !plan.KeepsPlaceholders(text) {
				all = append(all, fmt.Sprintf("%s needs env.%s, which only the newest publication sets", path, name))
			}
		}
	}
	return all
}
