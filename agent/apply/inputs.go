package apply

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"hash"
	"slices"
	"strings"

	"rekindle/agent/plan"
)

// inputsDigestLen is the number of hex digits in the digest of a file's inputs: enough to detect a change.
const inputsDigestLen = 16

// digestInputs embeds the digest of a file's inputs in each file that has any.
func (a *pass) digestInputs(ctx context.Context) error {
	files, err := inputOrder(a.plan.Files)
	if err != nil {
		return err
	}
	for _, f := range files {
		h := sha256.New()
		if err := a.hashInputs(ctx, h, a.expandInputs(f.Inputs)); err != nil {
			return fmt.Errorf("file %s: %w", f.Path, err)
		}
		digest := hex.EncodeToString(h.Sum(nil))[:inputsDigestLen]
		want := a.want[f.Path]
		a.addFile(f.Path, want.Mode, bytes.ReplaceAll(want.Content, []byte(plan.InputsMark), []byte(digest)))
	}
	return nil
}

// inputOrder returns the files that have inputs, in dependency order.
func inputOrder(files []plan.File) (ordered []plan.File, err error) {
	const visiting, visited = 1, 2
	seen := map[string]int{}
	var visit func(f plan.File) error
	visit = func(f plan.File) error {
		switch seen[f.Path] {
		case visiting:
			return fmt.Errorf("file %s: its inputs lead back to itself", f.Path)
		case visited:
			return nil
		}
		seen[f.Path] = visiting
		for _, other := range files {
			if len(other.Inputs) > 0 && within(other.Path, f.Inputs) {
				if err := visit(other); err != nil {
					return err
				}
			}
		}
		seen[f.Path] = visited
		ordered = append(ordered, f)
		return nil
	}
	for _, f := range files {
		if len(f.Inputs) == 0 {
			continue
		}
		if err := visit(f); err != nil {
			return nil, err
		}
	}
	return ordered, nil
}

// within reports whether p is one of wanted, or below one.
func within(p string, wanted []string) bool {
	return slices.ContainsFunc(wanted, func(in string) bool { return p == in || strings.HasPrefix(p, in+"/") })
}

// expandInputs expands wanted into sorted paths. A directory expands to everything that the plan puts below it. A path outside the plan, such
// as another program's file, is returned as is.
func (a *pass) expandInputs(wanted []string) []string {
	var paths []string
	for p := range a.sums {
		if within(p, wanted) {
			paths = append(paths, p)
		}
	}
	for _, in := range wanted {
		if !slices.ContainsFunc(paths, func(p string) bool { return within(p, []string{in}) }) {
			paths = append(paths, in)
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// hashInputs adds the paths and their digests to h.
func (a *pass) hashInputs(ctx context.Context, h hash.Hash, paths []string) (err error) {
	for _, p := range paths {
		sum, ok := a.sums[p]
		if !ok {
			if sum, err = a.externalDigest(ctx, p); err != nil {
				return err
			}
		}
		fmt.Fprintf(h, "%s %s\n", p, sum)
	}
	return nil
}
