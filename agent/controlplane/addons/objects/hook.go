package objects

import (
	"slices"
	"strconv"
	"strings"
)

// Hook is what Helm's annotations say about an object (https://helm.sh/docs/topics/charts_hooks/).
type Hook struct {
	Events         []string // such as pre-install; none for an ordinary object
	Weight         int
	DeleteWhenDone bool // its policy is hook-succeeded
}

// Hook reads the object's annotations. Helm 2's crd-install is no event, because those objects must simply exist.
func (o Object) Hook() Hook {
	annotation := func(name string) []string {
		metadata, _ := o.Object["metadata"].(map[string]any)
		all, _ := metadata["annotations"].(map[string]any)
		text, _ := all["helm.sh/"+name].(string)
		return strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return r == ',' || r == ' ' || r == '\n' })
	}

	weight, _ := strconv.Atoi(strings.Join(annotation("hook-weight"), "")) // Helm takes anything else for 0 too
	return Hook{
		Events:         slices.DeleteFunc(annotation("hook"), func(event string) bool { return event == "crd-install" }),
		Weight:         weight,
		DeleteWhenDone: slices.Contains(annotation("hook-delete-policy"), "hook-succeeded"),
	}
}

// Exists reports whether the object is a hook at all.
func (h Hook) Exists() bool { return len(h.Events) > 0 }

// RunsAt reports whether the hook runs before or after one of the actions: install, upgrade or delete.
func (h Hook) RunsAt(actions ...string) bool {
	return slices.ContainsFunc(actions, func(action string) bool {
		return slices.Contains(h.Events, "pre-"+action) || slices.Contains(h.Events, "post-"+action)
	})
}

// NeverRuns reports whether the hook is only for events that do not occur here: tests and rollbacks.
func (h Hook) NeverRuns() bool { return h.Exists() && !h.RunsAt("install", "upgrade", "delete") }
