package audit

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"rekindle/agent/store"
	"rekindle/operator/history/objects"
)

const (
	// lateBy is how much later than etcd's deletion its record may be. The request ends after it, and masters' clocks differ.
	lateBy = 2 * time.Second
	// maxReads bounds the objects that a Deleters reads: what three busy masters write in nine hours.
	maxReads = 20_000
)

// ErrTooMany means that a Deleters has read as much as it may.
var ErrTooMany = errors.New("the deletions are spread over too much of the audit log: name an object, or give --since")

// Deleters finds who has deleted objects. It is asked in the order of time, and is not safe for concurrent use.
type Deleters struct {
	Store store.Store
	// LookBack is how long before an object is gone its deletion is searched. Finalizers and grace periods lie between.
	LookBack time.Duration

	trail  *Trail
	read   time.Time              // writes has all up to here
	writes map[[2]string][]Record // by namespace and name
	reads  int
}

// Who returns the user who has asked to delete an object that was gone at a time, or "" if the log does not say.
func (d *Deleters) Who(ctx context.Context, object objects.Ref, gone time.Time) (string, error) {
	span := Span{gone.Add(-d.LookBack), gone.Add(lateBy)}
	if err := d.readTo(ctx, span); err != nil {
		return "", err
	}

	all := slices.Concat(d.writes[[2]string{object.Namespace, object.Name}], d.writes[[2]string{object.Namespace, ""}])
	all = slices.DeleteFunc(all, func(r Record) bool { return !span.overlaps(r.Time, r.Time) || !(Filter{Object: object}).Matches(r) })
	slices.SortStableFunc(all, byTime)
	return deleter(all, gone), nil
}

// deleter returns who has begun the last deletion of a name. Kubelets and controllers then repeat it, to complete it.
func deleter(writes []Record, gone time.Time) (who string) {
	exists, certain := true, false
	for _, r := range writes {
		switch {
		case r.Time.After(gone) && certain:
			return who
		case r.ObjectRef.Subresource == "" && r.ResponseStatus.Code == http.StatusCreated:
			exists = true
		case !exists, who != "" && !certain && strings.HasPrefix(r.User.Username, "system:node:"):
		case r.ObjectRef.Name == "" && (r.asks("labelSelector") || r.asks("fieldSelector")):
			who, certain = "perhaps "+r.Who(), false
		default:
			who, certain, exists = r.Who(), true, false
		}
	}
	return who
}

func (r Record) asks(parameter string) bool {
	uri, err := url.ParseRequestURI(r.RequestURI)
	return err == nil && uri.Query().Get(parameter) != ""
}

// createsOrDeletes reports whether a request has begun or ended an object's life.
func (r Record) createsOrDeletes() bool {
	code, part := r.ResponseStatus.Code, r.ObjectRef.Subresource
	deletes := part == "" && (r.Verb == "delete" || r.Verb == deleteCollection) || part == "eviction"
	creates := part == "" && code == http.StatusCreated
	return (deletes || creates) && code/100 == 2 && !r.asks("dryRun")
}

// readTo reads the part of a span that is new, and a minute more.
func (d *Deleters) readTo(ctx context.Context, span Span) (err error) {
	if !span.To.After(d.read) {
		return nil
	}
	if span.From.After(d.read) {
		d.read, d.writes = span.From, map[[2]string][]Record{}
	}

	next := Span{d.read.Add(time.Nanosecond), span.To.Add(time.Minute)}
	if d.trail == nil || next.To.After(d.trail.To) {
		if d.trail, err = List(ctx, d.Store, Span{next.From, next.To.Add(time.Hour)}); err != nil {
			return err
		}
	}
	part := &Trail{Span: next, store: d.Store, segments: d.trail.within(next), altered: d.trail.altered}
	d.read, d.reads = next.To, d.reads+len(part.segments)
	if d.reads > maxReads {
		return ErrTooMany
	}

	_, err = part.Search(ctx, Record.createsOrDeletes, func(r Record) error {
		key := [2]string{r.ObjectRef.Namespace, r.ObjectRef.Name}
		if r.ObjectRef.Resource == objects.Namespaces {
			key[0] = ""
		}
		d.writes[key] = append(d.writes[key], r)
		return nil
	})
	return err
}
