package past

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"rekindle/agent/etcd/history"
	"rekindle/operator/history/objects"
)

// Type returns the type that a lower-case word names. Custom resources are looked up by the names in the history, and then in their
// definitions, also in deleted ones.
func (p *Past) Type(ctx context.Context, word string) (string, error) {
	if kind := objects.BuiltIn(word); kind != "" || word == "" {
		return kind, nil
	}

	seen, definitions := map[string]bool{}, map[string]history.Change{}
	note := func(r objects.Ref) bool { seen[r.Type] = true; return r.Type == objects.Definitions }
	err := p.Changes(ctx, history.Query{Until: p.History.End()}, note, func(r objects.Ref, c history.Change) bool {
		if c.Kind != history.Deleted {
			definitions[r.Name] = c
		}
		return true
	})
	maps.DeleteFunc(seen, func(kind string, _ bool) bool { return !objects.Names(word, kind) })
	if err == nil && len(seen) == 0 {
		seen, err = p.definedAs(ctx, word, definitions)
	}

	found := slices.Sorted(maps.Keys(seen))
	switch {
	case err != nil:
		return "", err
	case len(found) == 0:
		return "", fmt.Errorf("the cluster has had no type %q: write one as kubectl takes it, such as deploy/NAME or ns/NAME", word)
	case len(found) > 1:
		return "", fmt.Errorf("%q is ambiguous: write %s", word, strings.Join(found, " or "))
	}
	return found[0], nil
}

// definedAs returns the types that a word names in the present definitions, or in the changed ones.
func (p *Past) definedAs(ctx context.Context, word string, changed map[string]history.Change) (map[string]bool, error) {
	defer p.Close()
	found := map[string]bool{}
	look := func(s objects.Stored) {
		if s.Type != objects.Definitions {
			return
		}
		definition, err := p.Keys.Open(ctx, s)
		if err == nil && objects.Names(word, s.Name, objects.Aliases(definition)...) {
			found[s.Name] = true
		}
	}

	for _, c := range changed {
		kv, err := p.History.Write(ctx, c)
		if err != nil {
			return nil, err
		}
		s, _ := p.stored(kv)
		look(s)
	}
	return found, p.Each(ctx, p.History.End(), look)
}
