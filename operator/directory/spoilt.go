package directory

import (
	"bytes"
	"io/fs"
	"path"
	"slices"
	"strings"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/controlplane/addons"
)

// spoilage is one way in which a checkout or an editor turns a file into another.
type spoilage struct {
	is              func(d *Directory, f peeked) bool
	message, remedy string
}

var spoilages = []spoilage{
	{
		is: func(_ *Directory, f peeked) bool {
			return bytes.HasPrefix(f.head, []byte("version https://git-lfs.github.com/spec/"))
		},
		message: "is a pointer of git-lfs, not the file",
		remedy:  "run `git lfs pull`",
	},
	{
		is:      (*Directory).isFlatLink,
		message: "is a link that was checked out as a file",
		remedy:  "set `git config core.symlinks true`, and check it out again",
	},
	{
		is:      func(_ *Directory, f peeked) bool { return isDownload(f.name) && f.info.Size() == 0 },
		message: "is empty",
		remedy:  "delete it, and run `rekindle mirror`",
	},
	{
		is:      func(_ *Directory, f peeked) bool { return isBelow(f.name, RolesDir) && isLeftover(f.name) },
		message: "was left behind by an editor, a merge or a download, and nodes would get it",
		remedy:  "delete it",
	},
	{
		is:      func(_ *Directory, f peeked) bool { return isBelow(f.name, RolesDir) && hasConflict(f.head) },
		message: "has the markers of a merge conflict",
		remedy:  "resolve the conflict",
	},
	{
		is:      func(_ *Directory, f peeked) bool { return isForShell(f) && bytes.HasPrefix(f.head, byteOrderMark) },
		message: "begins with a byte order mark, which neither the kernel nor a shell skips",
		remedy:  "save it as UTF-8 without that mark",
	},
	{
		is:      func(_ *Directory, f peeked) bool { return isForShell(f) && endsLinesInCRLF(f.head) },
		message: "its lines end in CRLF, which neither the kernel nor a shell accepts",
		remedy:  "save it with LF, and put `* text=auto eol=lf` into .gitattributes",
	},
}

var byteOrderMark = []byte("\xef\xbb\xbf")

// reportSpoilt reports a file that is not what its author has committed, or that no publication can have.
func (d *Directory) reportSpoilt(f peeked) {
	if err := assets.CheckPath(f.name); err != nil {
		d.report(f.name, config.Problem{Message: err.Error(), Remedy: "rename it"})
	}
	if at := slices.IndexFunc(spoilages, func(s spoilage) bool { return s.is(d, f) }); at >= 0 {
		d.report(f.name, config.Problem{Message: spoilages[at].message, Remedy: spoilages[at].remedy})
	}
}

// isFlatLink reports whether a file has nothing but the relative path of another. Git writes links so where it cannot make them.
func (d *Directory) isFlatLink(f peeked) bool {
	target := string(f.head)
	mayLink := isBelow(f.name+"/", RolesDir) || isBelow(f.name+"/", addons.StoreDir)
	if !mayLink || !f.isWhole() || strings.Trim(target, "./") == "" || len(target) > 1024 || strings.ContainsAny(target, "\n\x00") {
		return false
	}
	if strings.HasPrefix(target, "../") { // the target may be missing too
		return true
	}
	_, err := fs.Stat(d.files, path.Join(path.Dir(f.name), target))
	return err == nil && !path.IsAbs(target) && target != path.Base(f.name)
}

func isLeftover(name string) bool {
	return slices.ContainsFunc([]string{"~", ".orig", ".rej", ".swp", "Zone.Identifier"}, func(end string) bool { return strings.HasSuffix(name, end) })
}

func hasConflict(text []byte) bool {
	has := func(marker string) bool {
		return bytes.HasPrefix(text, []byte(marker)) || bytes.Contains(text, []byte("\n"+marker))
	}
	return has("<<<<<<< ") && has("=======") && has(">>>>>>> ")
}

// isForShell reports whether a file is a script, or variables that a script may read.
func isForShell(f peeked) bool {
	name := strings.TrimSuffix(f.name, ".tmpl")
	hasShellName := slices.Contains([]string{".sh", ".env"}, path.Ext(name)) || path.Base(name) == "env" ||
		strings.HasSuffix(path.Dir(name), "/etc/default") || strings.HasSuffix(path.Dir(name), "/etc/sysconfig")
	isScript := bytes.HasPrefix(bytes.TrimPrefix(f.head, byteOrderMark), []byte("#!"))
	return !isBelow(f.name, addons.StoreDir) && isScript || isBelow(f.name, RolesDir) && hasShellName
}

func endsLinesInCRLF(text []byte) bool {
	first, _, _ := bytes.Cut(text, []byte("\n"))
	return bytes.HasSuffix(first, []byte("\r"))
}
