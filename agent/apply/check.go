package apply

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"path"
	"regexp"
	"strings"

	"golang.org/x/sync/errgroup"

	"rekindle/agent/plan"
	"rekindle/agent/status/reasons"
)

// maxConcurrentReads bounds the requests to the store and SSM.
const maxConcurrentReads = 8

// check finds out whether the plan can be applied, and what would be written. It changes nothing.
func (a *pass) check(ctx context.Context) error {
	if err := checkPlan(a.plan); err != nil {
		return reasons.Fail(reasons.PlanInvalid, "", err)
	}
	if err := a.loadRecord(ctx); err != nil {
		return err
	}
	if err := a.readFiles(ctx); err != nil {
		return err
	}
	if err := a.checkDirs(); err != nil {
		return err
	}
	if err := a.checkAssets(ctx); err != nil {
		return err
	}
	return a.checkConflicts()
}

// readFiles loads the content of every file, resolving references.
func (a *pass) readFiles(ctx context.Context) error {
	contents := make([][]byte, len(a.plan.Files))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxConcurrentReads)
	for i, f := range a.plan.Files {
		contents[i] = []byte(f.Content)
		if f.From == "" {
			continue
		}
		if a.Secrets == nil {
			return fmt.Errorf("%s: %s: no reader for references is configured", f.Path, f.From)
		}
		a.sources[f.Path] = sourceOf(f)
		group.Go(func() (err error) {
			if contents[i], err = a.readReference(ctx, f); err != nil {
				return fmt.Errorf("%s: %s: %w", f.Path, f.From, err)
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	for i, f := range a.plan.Files {
		a.addFile(f.Path, f.Mode, contents[i])
	}
	return nil
}

// addFile adds a file to the desired state.
func (a *pass) addFile(path string, mode plan.Mode, content []byte) {
	mode = cmp.Or(mode, 0o644)
	a.sums[path] = sumOf(content, mode)
	if path == hostsPath {
		a.hosts = append([]byte{}, content...)
		return
	}
	a.want[path] = File{Path: path, Mode: mode, Content: content}
}

func sumOf(content []byte, mode plan.Mode) string {
	return ownedFile{SHA256: hexSum(content), Mode: mode}.sum()
}

func hexSum(content []byte) string {
	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:])
}

// checkConflicts refuses a plan whose files would have to replace a directory.
func (a *pass) checkConflicts() error {
	var errs errorList
	for _, t := range targets(a.plan) {
		entry, err := a.Host.Stat(t.path)
		switch {
		case err != nil:
			errs = append(errs, err)
		case !t.dir && entry.Kind == KindDir && entry.Link == "" && !entry.Empty:
			errs = append(errs, fmt.Errorf("%s: found a directory instead of a file (move it away: mv %[1]s %[1]s.aside)", t.path))
		}
	}
	return errs.err()
}

// target is a path of the plan.
type target struct {
	path  string
	owner string    // the plan entry that needs it
	dir   bool      // a directory, not a file
	mode  plan.Mode // of a directory; 0 accepts any mode
}

// targets returns all paths in a plan, except the entries of its archives.
func targets(p *plan.Plan) []target {
	var all []target
	for _, d := range p.Dirs {
		all = append(all, target{path: d.Path, owner: "directory " + d.Path, dir: true, mode: d.Mode})
	}
	for _, asset := range p.Assets {
		all = append(all, target{path: asset.Path, owner: "asset " + asset.Object, dir: asset.Unpack, mode: asset.Mode})
	}
	for _, m := range p.Etcd {
		all = append(all, target{path: m.ConfigPath, owner: "etcd " + m.Name})
	}
	for _, f := range p.Files {
		all = append(all, target{path: f.Path, owner: "file " + f.Path})
	}
	for _, f := range certFiles(p) {
		all = append(all, target{path: f.path, owner: f.owner})
	}
	return all
}

var unitName = regexp.MustCompile(`^[A-Za-z0-9:_.\\@-]+\.(service|socket|target|mount|automount|timer|path|swap|slice|scope|device)$`)

// checkPlan rejects a plan that is malformed or contradicts itself.
func checkPlan(p *plan.Plan) error {
	var errs errorList
	files, dirs := map[string]string{}, map[string]string{} // path to the plan entry that needs it
	for _, t := range targets(p) {
		if err := checkPath(t.path); err != nil && !(t.dir && t.path == "/") {
			errs = append(errs, fmt.Errorf("%s: %w", t.owner, err))
		}
		if t.dir {
			dirs[t.path] = t.owner
			continue
		}
		if other, ok := files[t.path]; ok {
			errs = append(errs, fmt.Errorf("%s: %s is already the path of %s", t.owner, t.path, other))
		}
		files[t.path] = t.owner
		for _, dir := range parentDirs(t.path) {
			dirs[dir] = t.owner
		}
	}
	for dir, owner := range dirs {
		if other, ok := files[dir]; ok {
			errs = append(errs, fmt.Errorf("%s: needs %s to be a directory, and %s to be a file", owner, dir, other))
		}
	}
	for _, f := range p.Files {
		if f.Content != "" && f.From != "" {
			errs = append(errs, fmt.Errorf("file %s: has both content and from", f.Path))
		}
	}
	if _, err := inputOrder(p.Files); err != nil {
		errs = append(errs, err)
	}
	seen := map[string]bool{}
	for _, u := range p.Units {
		switch {
		case !unitName.MatchString(u.Name):
			errs = append(errs, fmt.Errorf("unit %q: not a valid unit name", u.Name))
		case seen[u.Name]:
			errs = append(errs, fmt.Errorf("unit %s: listed twice", u.Name))
		case u.State != plan.Started && u.State != plan.Enabled && u.State != plan.Stopped:
			errs = append(errs, fmt.Errorf("unit %s: state %q (one of started, enabled, stopped)", u.Name, u.State))
		}
		seen[u.Name] = true
	}
	return errs.err()
}

func checkPath(p string) error {
	if !path.IsAbs(p) || path.Clean(p) != p || p == "/" || strings.ContainsRune(p, 0) {
		return fmt.Errorf("path %q: not an absolute path in its shortest form", p)
	}
	return nil
}

// parentDirs returns the ancestors of p, outermost first, without "/".
func parentDirs(p string) []string {
	var dirs []string
	for dir := path.Dir(p); dir != "/" && dir != "."; dir = path.Dir(dir) {
		dirs = append([]string{dir}, dirs...)
	}
	return dirs
}
