package plan

import (
	"path"
	"slices"
	"strings"
	"sync"

	"rekindle/roles"
)

// Check returns every problem that would keep a plan from working. It checks paths and duplicates, and decodes each Kubernetes object,
// unit, TOML file and sysctl file at least as strictly as its consumer on the node.
func Check(p *Plan) []error { return check(p, nil) }

func check(p *Plan, memo *Memo) []error {
	errs := slices.Concat(checkPaths(p), checkPKI(p), checkInputs(p))
	var wg sync.WaitGroup
	found := make([][]error, len(p.Files))
	for i, f := range p.Files {
		if f.From == "" { // otherwise the content is unknown until the plan is applied
			wg.Go(func() { found[i] = remember(memo, fileKey{f.Path, f.Content}, func() []error { return checkFile(f) }) })
		}
	}
	wg.Wait()
	for i, f := range p.Files {
		for _, err := range found[i] {
			errs = append(errs, problem(f.Path, "%w", err))
		}
	}
	return slices.Concat(errs, checkUnits(p), checkTunables(p))
}

// checkFile picks a checker based on the file's path.
func checkFile(f File) []error {
	switch dir, name := path.Split(f.Path); {
	case strings.HasPrefix(dir, kubeletDropIns+"/"):
		return checkKubeletDropIn(name, f.Content)
	case strings.HasPrefix(dir, manifestsDir+"/"):
		if strings.HasPrefix(name, ".") {
			return []error{problem(name, "the kubelet ignores files that begin with a dot: rename it")}
		}
		return checkStaticPod(f.Content)
	case strings.HasPrefix(dir, unitsDir+"/") && strings.HasSuffix(dir, ".d/"):
		return checkUnitFile(path.Base(strings.TrimSuffix(dir, ".d/")), f.Content, true)
	case dir == unitsDir+"/":
		return checkUnitFile(name, f.Content, false)
	case strings.HasPrefix(dir, "/etc/containerd/") && path.Ext(name) == ".toml":
		return checkTOML(f.Content)
	case dir == "/etc/sysctl.d/":
		return checkSysctls(f.Content)
	case strings.HasPrefix(f.Content, "apiVersion:") || path.Ext(name) == ".yaml" || path.Ext(name) == ".yml":
		return checkObject(f.Content)
	}
	return nil
}

// checkPaths finds invalid paths, duplicates, and files in the way of directories.
func checkPaths(p *Plan) (errs []error) {
	owner := map[string]string{}
	var files []string
	claim := func(kind, name string) {
		if err := roles.CheckPath(name); err != nil {
			errs = append(errs, problem(kind, "%w", err))
		}
		if other := owner[name]; other != "" {
			errs = append(errs, problem(name, "is defined twice, as %s and as %s: keep one", other, kind))
		}
		owner[name] = kind
	}
	for _, d := range p.Dirs {
		claim("dir", d.Path)
	}
	for _, o := range p.outputs() {
		if !o.tree {
			claim(o.what, o.path)
			files = append(files, o.path)
		}
	}
	for _, f := range p.Files {
		if f.Mode == 0 {
			errs = append(errs, problem(f.Path, "mode 0000: nobody could read it"))
		}
		if f.Content != "" && f.From != "" {
			errs = append(errs, problem(f.Path, "has both content and from: keep one"))
		}
	}
	archives := map[string]string{}
	for _, a := range p.Assets {
		if !a.Unpack {
			continue
		}
		if err := roles.CheckPath(a.Path); err != nil {
			errs = append(errs, problem("asset "+a.Object, "%w", err))
		}
		// An archive's files are recorded per directory, so that they can be removed later.
		if other := archives[a.Path]; other != "" {
			errs = append(errs, problem("asset "+a.Object, "unpacks into %s like %s: give it a directory of its own", a.Path, other))
		}
		archives[a.Path] = a.Object
	}
	for _, e := range p.Etcd {
		claim("etcd configuration", e.ConfigPath)
		claim("etcd data", e.DataDir)
	}
	for _, f := range files {
		for dir := path.Dir(f); dir != "/" && dir != "."; dir = path.Dir(dir) {
			if slices.Contains(files, dir) {
				errs = append(errs, problem(f, "is under %s, which is a file", dir))
			}
		}
	}
	seen := map[string]bool{}
	for _, u := range p.Units {
		if seen[u.Name] {
			errs = append(errs, problem("unit "+u.Name, "is defined twice: keep one"))
		}
		seen[u.Name] = true
	}
	return errs
}
