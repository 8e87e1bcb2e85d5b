package past

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/pmezard/go-difflib/difflib"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"rekindle/agent/etcd/history"
	"rekindle/agent/plan/encryption"
	"rekindle/internal/human"
	"rekindle/operator/history/objects"
)

// YAML returns an object as kubectl prints it, or "" if it has no value. Unless secrets is set, it neither decrypts a Secret nor shows
// its values.
func (p *Past) YAML(ctx context.Context, s objects.Stored, secrets bool) (string, error) {
	hidden := s.Type == objects.Secrets && !secrets
	switch {
	case s.Value == nil:
		return "", nil
	case hidden && encryption.IsEncrypted(s.Value):
		return fmt.Sprintf("# %s of revision %d is encrypted: --show-secrets decrypts it\n", human.OneLine(s.Ref.String()), s.Revision), nil
	}

	o, err := p.Keys.Open(ctx, s)
	if err != nil {
		return "", fmt.Errorf("%s: %w", s.Ref, err)
	}
	o.SetManagedFields(nil)
	o.SetResourceVersion(fmt.Sprint(s.Revision))
	if hidden {
		hide(o, "data")
		hide(o, "metadata", "annotations") // kubectl and other tools keep a copy of the values there
	}
	text, err := human.YAML(o.Object)
	if err != nil {
		return "", fmt.Errorf("%s: %w", s.Ref, err)
	}
	return string(text), nil
}

func hide(o *unstructured.Unstructured, path ...string) {
	field, _, _ := unstructured.NestedFieldNoCopy(o.Object, path...)
	values, _ := field.(map[string]any)
	for name := range values {
		values[name] = "(hidden without --show-secrets)"
	}
}

// Pair is an object at two revisions. One of the two may have no value.
type Pair struct {
	objects.Ref
	From, To objects.Stored
}

// Differences returns the selected objects that differ between two revisions, in order. A selector with a name must select only one.
func (p *Past) Differences(ctx context.Context, selector objects.Ref, from, to int64) ([]Pair, error) {
	defer p.Close() // a closed pipe ends the caller while it prints
	if selector.Name != "" {
		return p.difference(ctx, selector, from, to)
	}

	// The first state is read twice, so that only the objects that differ are in memory.
	wanted, digests, pairs := Quiet(selector), map[objects.Ref][sha256.Size]byte{}, map[objects.Ref]Pair{}
	later := &Past{Options: p.Options, History: p.History, prefix: p.prefix}
	defer later.Close()
	err := p.Each(ctx, from, func(s objects.Stored) {
		if wanted(s.Ref) {
			digests[s.Ref] = sha256.Sum256(s.Value)
		}
	})
	if err != nil {
		return nil, err
	}

	err = later.Each(ctx, to, func(s objects.Stored) {
		if wanted(s.Ref) && digests[s.Ref] != sha256.Sum256(s.Value) {
			pairs[s.Ref] = Pair{Ref: s.Ref, To: s}
		} else {
			delete(digests, s.Ref)
		}
	})
	if err != nil {
		return nil, err
	}

	err = p.Each(ctx, from, func(s objects.Stored) {
		if _, differs := digests[s.Ref]; differs {
			pairs[s.Ref] = Pair{Ref: s.Ref, From: s, To: pairs[s.Ref].To}
		}
	})
	return slices.SortedFunc(maps.Values(pairs), func(a, b Pair) int { return a.Compare(b.Ref) }), err
}

func (p *Past) difference(ctx context.Context, object objects.Ref, from, to int64) ([]Pair, error) {
	before, err := p.Get(ctx, from, object)
	if err != nil {
		return nil, err
	}
	after, err := p.Get(ctx, to, object)
	switch {
	case err != nil:
		return nil, err
	case before.Value == nil && after.Value == nil:
		return nil, fmt.Errorf("%s existed at neither time: check its name and namespace with `rekindle history %s`", object, object.Type)
	case bytes.Equal(before.Value, after.Value):
		return nil, nil
	case before.Value == nil:
		return []Pair{{Ref: after.Ref, To: after}}, nil
	}
	return []Pair{{Ref: before.Ref, From: before, To: after}}, nil
}

// WriteDiff writes a unified diff of an object's YAML.
func (p *Past) WriteDiff(ctx context.Context, w io.Writer, pair Pair, from, to history.Point, secrets bool) error {
	before, err := p.YAML(ctx, pair.From, secrets)
	if err != nil {
		return err
	}
	after, err := p.YAML(ctx, pair.To, secrets)
	if err != nil {
		return err
	}
	return difflib.WriteUnifiedDiff(w, difflib.UnifiedDiff{
		A: slices.Collect(strings.Lines(before)), FromFile: human.OneLine(pair.String()), FromDate: from.String(),
		B: slices.Collect(strings.Lines(after)), ToFile: human.OneLine(pair.String()), ToDate: to.String(), Context: 3,
	})
}
