package assets

import (
	"context"
	"regexp"
	"slices"
	"strings"
)

// Loan names the assets of one version of Kubernetes or etcd in another publication: those that have the version in their path.
type Loan struct {
	From    Publication
	Version string
}

// Borrow adds a loan's objects to this store, unless it has others at their paths. It returns how many it has added. The other
// publication is verified like the store's own.
func (s *Store) Borrow(ctx context.Context, loan Loan) (int, error) {
	options := s.options
	options.Publication = loan.From.ID
	lender, err := Open(ctx, options)
	if err != nil {
		return 0, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	merged := *s.manifest // callers of Manifest may still read the old one
	merged.Objects = WithVersion(merged.Objects, lender.Manifest().Objects, loan.Version)
	added := len(merged.Objects) - len(s.manifest.Objects)
	s.manifest = &merged
	return added, nil
}

// WithVersion returns own, and those of the lender's assets of a version whose paths own lacks. All lists are sorted by path.
func WithVersion(own, lender []Object, version string) []Object {
	wanted := ofVersion(version)
	more := slices.DeleteFunc(slices.Clone(lender), func(o Object) bool {
		_, has := slices.BinarySearchFunc(own, o, byPath)
		return has || !wanted(o)
	})
	return slices.SortedFunc(slices.Values(slices.Concat(own, more)), byPath)
}

// HasVersion reports whether one of the objects is an asset of a version.
func HasVersion(objects []Object, version string) bool {
	return slices.ContainsFunc(objects, ofVersion(version))
}

// ofVersion returns the test for a version's assets. An add-on is none, whatever its name.
func ofVersion(version string) func(Object) bool {
	pattern := regexp.MustCompile(`(^|[^0-9.])` + regexp.QuoteMeta(version) + `([^0-9]|$)`)
	return func(o Object) bool { return pattern.MatchString(o.Path) && !strings.HasPrefix(o.Path, "addons/") }
}
