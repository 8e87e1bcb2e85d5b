//go:build machine

package files

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"rekindle/agent/node"
	"rekindle/test/storm/drawn"
)

// entry is what a path has. The zero value is an absent path.
type entry struct {
	mode     fs.FileMode // with its kind
	uid, gid uint32
	content  string // a file's digest, or a link's target
}

func (e entry) exists() bool { return e != entry{} }

func (e entry) String() string {
	if !e.exists() {
		return "nothing"
	}
	return strings.TrimSpace(fmt.Sprintf("%s %d:%d %s", e.mode, e.uid, e.gid, e.content))
}

// tree has the entries of a machine that the agent may write, by path.
type tree map[string]entry

// largestRead spares reading the journal and etcd's log, whose size stands for their content. No drawn content is that large.
const largestRead = 1 << 20

// keptDir names the directories in which the agent keeps the originals of the entries that it has replaced.
const keptDir = ".rekindle-kept"

func readTree(root string) (tree, error) {
	all := tree{}
	err := drawn.Walk(root, "/", func(name string, found fs.DirEntry) error {
		if found.IsDir() && found.Name() == keptDir {
			return fs.SkipDir
		}
		info, err := found.Info()
		if err != nil {
			return err
		}
		owner := info.Sys().(*syscall.Stat_t)
		e := entry{mode: info.Mode(), uid: owner.Uid, gid: owner.Gid}

		switch {
		case e.mode.Type() == fs.ModeSymlink:
			e.content, err = os.Readlink(filepath.Join(root, name))
		case e.mode.IsRegular() && info.Size() > largestRead:
			e.content = fmt.Sprint(info.Size(), " bytes")
		case e.mode.IsRegular():
			var data []byte
			data, err = os.ReadFile(filepath.Join(root, name))
			e.content = digest(string(data))
		}
		if err == nil {
			all[name] = e
		}
		return err
	})
	return all, err
}

func digest(content string) string { return fmt.Sprintf("%.6x", sha256.Sum256([]byte(content))) }

// changed returns the paths at which two trees differ.
func (t tree) changed(from tree) []string {
	both := maps.Clone(t)
	maps.Copy(both, from)
	maps.DeleteFunc(both, func(name string, _ entry) bool { return t[name] == from[name] })
	return slices.Sorted(maps.Keys(both))
}

// leftovers describes how a node's tree differs from its image, apart from what the surveyed node has changed too.
func (s *survey) leftovers(now, image tree, published []file) (all []string) {
	for _, name := range now.changed(image) {
		is := now[name]
		usual, isUsual := s.changes[name]
		isRecord := strings.HasPrefix(name, node.StateDir+"/")
		isState := strings.HasPrefix(name, "/var/") && (isUsual || !image[name].exists()) // such as logs and etcd's data
		isPublished := slices.ContainsFunc(published, func(f file) bool { return f.path == name && digest(f.content) == is.content })

		switch {
		case isPublished && is.content != usual.content:
			all = append(all, name+" still has the published content")
		case isRecord || isState:
		case isUsual && is.mode != usual.mode: // the content may be the instance's own, such as a certificate
			all = append(all, fmt.Sprintf("%s: got %s, want the mode of %s", name, is, usual))
		case !isUsual:
			all = append(all, fmt.Sprintf("%s: got %s, want %s", name, is, image[name]))
		}
	}

	for name, usual := range s.changes {
		if usual.exists() && !now[name].exists() && !strings.HasPrefix(name, "/var/") {
			all = append(all, name+" is missing")
		}
	}
	return all
}
