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
	"rekindle/operator/directory/repository"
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
	case name == ClusterFile:
		d.Digests[name] = ""
		d.report(name, config.Problem{Message: "may not be a symbolic link", Remedy: "write a file with `include: [PATH]`"})
	case info != nil && !mayShare(name, target, repository.Of(d.Name)):
		d.Digests[name] = ""
		d.report(name, config.Problem{Message: "may not be a symbolic link, because every node could read its target",
			Remedy: "link only from addons/ and roles/, and neither to Terraform's files nor from roles/ to add-ons"})
	case info != nil && info.Mode().IsRegular():
		d.generated[name], d.Digests[name], d.shared[name] = target, "", true
		d.Shared = append(d.Shared, target)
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
func mayShare(name, target, top string) bool {
	base := filepath.Base(target)
	if stateName.MatchString(base) || variablesName.MatchString(base) {
		return false
	}

	below, _ := filepath.Rel(top, target)                                   // sharedTarget has found it there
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

// sharedTarget returns what a path leads to, if that is in the directory's repository and does not contain the link.
func (d *Directory) sharedTarget(name string) (string, fs.FileInfo) {
	link := filepath.Join(d.Name, filepath.FromSlash(name))
	target, info, err := repository.Resolve(repository.Of(d.Name), link)
	parent := repository.RealPath(filepath.Dir(link))
	if err != nil || strings.HasPrefix(parent+string(filepath.Separator), target+string(filepath.Separator)) {
		return "", nil
	}
	return target, info
}
