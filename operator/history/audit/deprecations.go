package audit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/store"
	"rekindle/internal/human"
)

// Deprecations are the uses of deprecated APIs in a span.
type Deprecations struct {
	Span
	last map[use]time.Time
	gaps []Gap
}

// use is one user's use of one API.
type use struct {
	user, api string
	removedIn int // the minor version of Kubernetes, or 0 if none is planned
}

// FindDeprecations reads the audit log of a span. It fails if the span has none.
func FindDeprecations(ctx context.Context, from store.Store, span Span) (Deprecations, error) {
	d := Deprecations{Span: span, last: map[use]time.Time{}}
	t, err := List(ctx, from, span)
	if err != nil {
		return d, err
	}
	if len(t.within(span)) == 0 {
		return d, errors.New("the store has no audit log since " + Stamp(span.From) + ": wait until masters have run for a day with `audit: {upload: true}`")
	}

	unread, err := t.Search(ctx, Record.usesDeprecatedAPI, func(r Record) error {
		o := r.ObjectRef
		api := human.Join("/", o.APIGroup, o.APIVersion) + " " + o.Resource
		d.last[use{user: r.Who(), api: api, removedIn: config.MinorOf(r.Annotations.RemovedIn)}] = r.Time
		return nil
	})
	d.gaps = append(t.Gaps(span.To), unread...)
	return d, err
}

// usesDeprecatedAPI leaves out the components that are upgraded with the API server.
func (r Record) usesDeprecatedAPI() bool {
	program, _, _ := strings.Cut(r.UserAgent, "/")
	return r.Annotations.Deprecated == "true" && !slices.Contains([]string{"kube-apiserver", "kube-controller-manager", "kube-scheduler"}, program)
}

// Lines describes the uses for an upgrade to a version of Kubernetes. Those that will fail come first, and begin with "!".
func (d Deprecations) Lines(kubernetes string) []string {
	var failing, others []string
	for _, u := range slices.SortedFunc(maps.Keys(d.last), func(a, b use) int { return cmp.Or(cmp.Compare(a.api, b.api), cmp.Compare(a.user, b.user)) }) {
		used := fmt.Sprintf("%s used %s, last at %s", u.user, u.api, Stamp(d.last[u]))
		switch {
		case u.removedIn == 0:
			others = append(others, used+"; the API is deprecated, and no removal is planned")
		case u.removedIn > config.MinorOf(kubernetes):
			others = append(others, fmt.Sprintf("%s; the later Kubernetes 1.%d removes the API", used, u.removedIn))
		default:
			failing = append(failing, fmt.Sprintf("! %s; Kubernetes 1.%d removes the API: upgrade that client first", used, u.removedIn))
		}
	}

	if len(d.last) == 0 {
		others = append(others, "the audit log since "+Stamp(d.From)+" has no use of a deprecated API")
	}
	if len(d.gaps) > 0 {
		others = append(others, fmt.Sprintf("the audit log has %s, so it may miss a client; the first is %s", human.Count(len(d.gaps), "gap", "gaps"), d.gaps[0]))
	}
	return append(failing, others...)
}
