package preview

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"rekindle/agent/plan"
	"rekindle/operator/directory"
)

// NewlyFilled warns of the placeholders that masters fill in, although they were text when one of the first two releases published was.
func NewlyFilled(was, next directory.Content) (all []Change) {
	render := next.AddonReader(next.Arches()[0])
	for _, path := range was.Addons() {
		if !next.Has(path) {
			continue
		}
		raw, _ := next.ReadFile(path) // render fails too
		text, err := render(path)
		left := plan.Placeholders(text)
		for _, name := range slices.Sorted(maps.Keys(plan.Placeholders(string(raw)))) {
			if err == nil && left[name] == 0 {
				note := fmt.Sprintf("masters of this release replace %%%%%s%%%%; the line `%s` keeps it", name, plan.KeepLine)
				all = append(all, Change{Action: Notice, Name: path + ":", Note: note})
			}
		}
	}
	return all
}

// lostValues names the placeholders that stay in next, although the newest publication gives them a value.
func (s Store) lostValues(next directory.Content) (all []string) {
	lost, now := s.Newest.Config("master", "").Readable.Env, next.Config("master", "").Readable.Env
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
