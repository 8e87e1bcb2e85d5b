package directory

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"rekindle/agent/config"
	"rekindle/agent/controlplane/addons"
)

// maxLinkDepth bounds links to directories within linked directories, and so ends a loop.
const maxLinkDepth = 8

// followLink handles an entry that is no regular file. A link may lead to a file of this directory, or to a file or a directory that
// clusters in one repository share.
func (d *Directory) followLink(ctx context.Context, name string, keys []fs.FileInfo) error {
	if d.linkDepth == 0 && d.isOwnFile(name) {
		d.Digests[name] = ""
		return nil
	}

	target, info := d.sharedTarget(name)
	switch {
	case info != nil && !mayShare(name, target, repositoryOf(realPath(d.Name))):
		d.Digests[name] = ""
		d.report(name, config.Problem{Message: "is a link that could show every node what is not meant for it",
			Remedy: "link only from addons/ and roles/, and neither to Terraform's files nor from roles/ to add-ons"})
	case info != nil && info.Mode().IsRegular():
		d.generated[name], d.Digests[name], d.shared[name] = target, "", true
	case info != nil && info.IsDir() && d.linkDepth < maxLinkDepth:
		d.shared[name] = true
		d.linkDepth++
		defer func() { d.linkDepth-- }()
		return d.walk(ctx, name, keys)
	default:
		d.Digests[name] = ""
		d.report(name, config.Problem{Message: "is neither a file nor a relative link to a file in this directory",
			Remedy: "copy what it points to; a link may also lead to what is not hidden in the same repository"})
	}
	return nil
}

// mayShare reports whether a link keeps to the rules of what is published. Only masters can read addons/.
func mayShare(name, target, repository string) bool {
	base := filepath.Base(target)
	if stateName.MatchString(base) || variablesName.MatchString(base) {
		return false
	}

	below, _ := filepath.Rel(repository, target)                            // sharedTarget has found it there
	outsideRootfs, _, _ := strings.Cut(filepath.ToSlash(below), "/rootfs/") // a role has the built-in add-ons below that
	toAddons := slices.Contains(strings.Split(outsideRootfs, "/"), addons.StoreDir)
	return isBelow(name+"/", addons.StoreDir) || isBelow(name+"/", RolesDir) && !toAddons
}

func (d *Directory) isOwnFile(name string) bool {
	root, err := os.OpenRoot(d.Name)
	if err != nil {
		return false
	}
	defer root.Close()

	info, err := root.Stat(filepath.FromSlash(name))
	return err == nil && info.Mode().IsRegular()
}

// sharedTarget returns what a path leads to, if that is in the directory's repository and does not contain the link. Hidden files do not
// count: a pull request must not publish .git/config or .env.
func (d *Directory) sharedTarget(name string) (string, fs.FileInfo) {
	link := filepath.Join(d.Name, filepath.FromSlash(name))
	target, parent, repository := realPath(link), realPath(filepath.Dir(link)), repositoryOf(realPath(d.Name))
	below, err := filepath.Rel(repository, target)
	if repository == "" || target == "" || err != nil || strings.HasPrefix(parent+string(filepath.Separator), target+string(filepath.Separator)) {
		return "", nil
	}

	steps := strings.Split(filepath.ToSlash(below), "/")
	if slices.ContainsFunc(steps, func(step string) bool { return strings.HasPrefix(step, ".") }) {
		return "", nil
	}
	return target, statOf(target)
}

func statOf(path string) fs.FileInfo {
	info, err := os.Stat(path)
	if err != nil {
		return nil
	}
	return info
}

// realPath returns an absolute path without links, or "".
func realPath(path string) string {
	path, err := filepath.Abs(path)
	if err == nil {
		path, err = filepath.EvalSymlinks(path)
	}
	if err != nil {
		return ""
	}
	return path
}

// repositoryOf returns the top of the working copy that has a directory, or "".
func repositoryOf(dir string) string {
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		for _, marker := range []string{".git", ".hg", ".svn"} {
			if statOf(filepath.Join(dir, marker)) != nil {
				return dir
			}
		}
	}
	return ""
}
