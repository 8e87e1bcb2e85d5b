package drawn

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"

	"rekindle/agent/apply"
	"rekindle/agent/node"
	"rekindle/agent/plan"
)

// UnitsDir has the units and drop-ins that take precedence over those of packages.
const UnitsDir = "/etc/systemd/system/"

// SystemBundle has the CAs that Debian trusts.
const SystemBundle = "/etc/ssl/certs/ca-certificates.crt"

// StartFiles take effect at the agent's start. An image lacks most of them, so Walk cannot find them.
var StartFiles = []string{
	UnitsDir + plan.AgentUnit,
	UnitsDir + plan.AgentUnit + ".d/99-drawn.conf",
	UnitsDir + "service.d/99-drawn.conf",
	"/etc/systemd/system.conf",
	"/etc/systemd/system.conf.d/99-drawn.conf",
	node.ConfigDir + "/agent.env",
	node.ConfigDir + "/99-drawn.yaml",
	"/etc/resolv.conf",
	"/etc/hosts",
	"/etc/nsswitch.conf",
	SystemBundle,
}

// Walk visits the entries below dir that the agent may write, on the machine whose file system is at root. The machine may be running.
func Walk(root, dir string, visit func(name string, entry fs.DirEntry) error) error {
	return fs.WalkDir(os.DirFS(root), path.Join(".", dir), func(name string, entry fs.DirEntry, err error) error {
		if err == nil && apply.MayWrite("/"+name) {
			err = visit("/"+name, entry)
		}
		if errors.Is(err, fs.ErrNotExist) { // it was removed meanwhile
			return nil
		}
		return err
	})
}

// Files returns the files and links that Walk finds.
func Files(root, dir string) (all []string, err error) {
	err = Walk(root, dir, func(name string, entry fs.DirEntry) error {
		if entry.Type().IsRegular() || entry.Type() == fs.ModeSymlink {
			all = append(all, name)
		}
		return nil
	})
	return all, err
}

// Path returns a seed's path among some. Each directory has the same chance, or the hundreds of certificates would take most seeds.
func Path(seed uint64, among []string) string {
	byDir := map[string][]string{}
	var dirs []string
	for _, name := range among {
		dir := path.Dir(name)
		if byDir[dir] == nil {
			dirs = append(dirs, dir)
		}
		byDir[dir] = append(byDir[dir], name)
	}
	return Name(seed, byDir[Name(seed, dirs)])
}

// Name returns a seed's name among some: the one with the least hash. So a seed keeps its name when others come or go.
func Name(seed uint64, among []string) string {
	hash := func(name string) []byte {
		sum := sha256.Sum256(fmt.Append(nil, seed, " ", name))
		return sum[:]
	}
	return slices.MinFunc(among, func(a, b string) int { return bytes.Compare(hash(a), hash(b)) })
}
