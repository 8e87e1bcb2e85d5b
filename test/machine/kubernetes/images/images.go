// Package images builds container images without a registry or a builder. It writes archives in `docker save` format for containerd to
// import. Each image has one layer, made of programs and files from a Debian tree.
package images

import (
	"archive/tar"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
)

// Image is one image. Several tags may name it.
type Image struct {
	Tags       []string // with registry and version: registry.k8s.io/pause:3.10
	Layer      *Layer
	Entrypoint []string
	Command    []string // default command, or default arguments of the entrypoint
	User       string   // "0" when empty
	Env        []string // beside PATH
	Dir        string   // the working directory
	Arch       string   // a GOARCH, if it is not the host's
}

// entry and config are an image's metadata in a Docker archive (moby/docker-image-spec, spec.md).
type entry struct {
	Config   string
	RepoTags []string
	Layers   []string
}

type config struct {
	Architecture string `json:"architecture"`
	OS           string `json:"os"`
	Config       struct {
		Env        []string `json:"Env"`
		Entrypoint []string `json:"Entrypoint,omitempty"`
		Cmd        []string `json:"Cmd,omitempty"`
		User       string   `json:"User,omitempty"`
		WorkingDir string   `json:"WorkingDir,omitempty"`
	} `json:"config"`
	RootFS struct {
		Type    string   `json:"type"`
		DiffIDs []string `json:"diff_ids"`
	} `json:"rootfs"`
}

// Write creates an archive of images that all share the first image's layer, so it is copied and unpacked once.
func Write(to string, images ...Image) (err error) {
	layer := to + ".layer"
	digest, err := images[0].Layer.write(layer)
	if err != nil {
		return fmt.Errorf("%s: %w", to, err)
	}
	defer func() { err = errors.Join(err, os.Remove(layer)) }()
	files := map[string][]byte{}
	var list []entry
	for _, image := range images {
		about, err := json.Marshal(image.config(digest))
		if err != nil {
			return err
		}
		sum := sha256.Sum256(about)
		e := entry{Config: hex.EncodeToString(sum[:]) + ".json", RepoTags: image.Tags, Layers: []string{digest + "/layer.tar"}}
		list, files[e.Config] = append(list, e), about
	}
	if files["manifest.json"], err = json.Marshal(list); err != nil {
		return err
	}
	f, err := os.Create(to)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	t := tar.NewWriter(f)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if err := t.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: int64(len(files[name]))}); err != nil {
			return err
		}
		if _, err := t.Write(files[name]); err != nil {
			return err
		}
	}
	if err := add(t, tar.Header{Name: list[0].Layers[0], Mode: 0o644}, layer); err != nil {
		return err
	}
	return t.Close()
}

func (i Image) config(layer string) (c config) {
	c.Architecture, c.OS = cmp.Or(i.Arch, runtime.GOARCH), "linux"
	c.Config.Env = append([]string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"}, i.Env...)
	c.Config.Entrypoint, c.Config.Cmd, c.Config.User, c.Config.WorkingDir = i.Entrypoint, i.Command, i.User, i.Dir
	c.RootFS.Type, c.RootFS.DiffIDs = "layers", []string{"sha256:" + layer}
	return c
}

// add copies a file into an archive.
func add(t *tar.Writer, header tar.Header, from string) error {
	f, err := os.Open(from)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	header.Size, header.Typeflag = info.Size(), tar.TypeReg
	if err := t.WriteHeader(&header); err != nil {
		return err
	}
	_, err = io.Copy(t, f)
	return err
}

// Programs returns a layer with the named programs from dir in /usr/local/bin. Symlinks within dir are preserved.
func Programs(dir string, names ...string) (*Layer, error) {
	l := NewLayer()
	for _, name := range names {
		path := filepath.Join("usr/local/bin", name)
		if to, err := os.Readlink(filepath.Join(dir, name)); err == nil {
			l.Link(path, to)
			name, path = to, filepath.Join("usr/local/bin", to)
		}
		if err := l.Add(path, filepath.Join(dir, name)); err != nil {
			return nil, err
		}
	}
	return l, nil
}
