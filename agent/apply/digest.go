package apply

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"rekindle/agent/plan"
)

// unitDirs is where systemd looks for units, first match first.
var unitDirs = []string{
	"/etc/systemd/system", "/run/systemd/system", "/usr/local/lib/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system",
}

// isUnitFile reports whether a change to p requires a daemon-reload.
func isUnitFile(p string) bool {
	return slices.ContainsFunc(unitDirs, func(dir string) bool { return strings.HasPrefix(p, dir+"/") })
}

// defines reports whether the file p defines the unit: its fragment, its template, or a drop-in of either.
func defines(p, unit string) bool {
	dir, name := path.Dir(p), path.Base(p)
	if !slices.Contains(unitDirs, dir) {
		of, dropIn := strings.CutSuffix(dir, ".d")
		if !dropIn || path.Ext(name) != ".conf" || !slices.Contains(unitDirs, path.Dir(of)) {
			return false
		}
		name = path.Base(of)
	}
	if name == unit {
		return true
	}
	prefix, instance, templated := strings.Cut(unit, "@")
	return templated && name == prefix+"@"+path.Ext(instance)
}

// declaredInputs returns the unit's inputs as the plan names them.
func (a *pass) declaredInputs(u plan.Unit) []string {
	wanted := slices.Clone(u.Inputs)
	for _, member := range a.plan.Etcd {
		if member.Unit == u.Name {
			wanted = append(wanted, member.ConfigPath)
		}
	}
	return wanted
}

// inputs returns the plan's files that define the unit, and the other paths that it reads.
func (a *pass) inputs(u plan.Unit) (definition, inputs []string) {
	for _, p := range slices.Sorted(maps.Keys(a.sums)) {
		if defines(p, u.Name) {
			definition = append(definition, p)
		}
	}
	inputs = slices.DeleteFunc(a.expandInputs(a.declaredInputs(u)), func(p string) bool { return slices.Contains(definition, p) })
	return definition, inputs
}

// digests returns the digest of everything the unit starts with, and of the part that needs a restart rather than a reload.
func (a *pass) digests(ctx context.Context, u plan.Unit) (all, definition string, err error) {
	defined, inputs := a.inputs(u)
	h := sha256.New()
	fmt.Fprintf(h, "%s %s\n", u.Name, u.State)
	for _, p := range defined {
		fmt.Fprintf(h, "%s %s\n", p, a.sums[p])
	}
	definition = hex.EncodeToString(h.Sum(nil))
	if err := a.hashInputs(ctx, h, inputs); err != nil {
		return "", "", fmt.Errorf("unit %s: %w", u.Name, err)
	}
	return hex.EncodeToString(h.Sum(nil)), definition, nil
}

// externalDigest returns the digest of a file that is not in the plan.
func (a *pass) externalDigest(ctx context.Context, p string) (string, error) {
	entry, err := a.Host.Stat(p)
	if err != nil {
		return "", err
	}
	if entry.Kind == KindNone || entry.Kind == KindOther {
		return entry.Kind, nil
	}
	if entry.Kind == KindDir {
		names, err := a.Host.List(p)
		return strings.Join(names, "/"), err
	}
	sum, err := a.Host.Sum(ctx, p)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return sum, err
}

// invalidateUnits clears the digest of every unit whose inputs this pass replaces. If the pass is interrupted after writing the files,
// the next one still knows that these units are out of date.
func (a *pass) invalidateUnits() {
	for _, u := range a.plan.Units {
		if a.inputsChanged(u) {
			a.invalidate(u.Name)
		}
	}
}

// inputsChanged reports whether this pass replaces anything that the unit reads.
func (a *pass) inputsChanged(u plan.Unit) bool {
	definition, inputs := a.inputs(u)
	return slices.ContainsFunc(append(definition, inputs...), func(p string) bool { return a.changed[p] })
}

func (a *pass) invalidate(unit string) {
	if owned, ok := a.rec.Units[unit]; ok {
		owned.Digest = ""
		a.rec.Units[unit] = owned
	}
}
