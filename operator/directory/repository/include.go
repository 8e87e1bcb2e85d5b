package repository

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"rekindle/agent/config"
	"rekindle/agent/store/storekey"
)

// maxRead is more than a layer may have, so that config refuses a huge file, and quickly.
const maxRead = 2 << 20

// Settings is config.Read for a file at the desk. It also merges the files that a cluster.yaml includes.
func Settings(name string, data []byte) ([]config.Layer, config.Problems) {
	layers, kind, problems := config.Read(name, data)
	if kind == config.KindYAML && filepath.Base(name) == storekey.Cluster {
		layers[0], _ = Include(layers[0])
	}
	return layers, problems
}

// Include is config.Include for a cluster.yaml whose Name is its path. It also returns the real paths of the included files.
func Include(cluster config.Layer) (merged config.Layer, included []string) {
	dir := filepath.Dir(cluster.Name)
	top := cmp.Or(Of(dir), RealPath(dir))
	names := map[string]string{RealPath(cluster.Name): cluster.Name} // by real path
	paths := map[string]string{cluster.Name: RealPath(cluster.Name)}

	merged = config.Include(cluster, func(from, name string) (config.Layer, error) {
		if filepath.IsAbs(name) {
			return config.Layer{}, errors.New("is an absolute path")
		}
		target, info, err := Resolve(top, filepath.Join(filepath.Dir(paths[from]), filepath.FromSlash(name)))
		if err != nil {
			return config.Layer{}, err
		}
		switch {
		case !info.Mode().IsRegular():
			return config.Layer{}, errors.New("is not a file")
		case info.Size() == 0: // as a failed generator leaves it, and all clusters would lose its settings
			return config.Layer{}, errors.New("is empty: restore it, or write a comment in it")
		}

		if names[target] == "" {
			names[target] = filepath.Join(filepath.Dir(from), filepath.FromSlash(name))
			paths[names[target]], included = target, append(included, target)
		}
		data, err := readStart(target)
		return config.Layer{Name: names[target], Data: data}, err
	})
	return merged, included
}

func readStart(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("cannot be read: %w", err)
	}
	defer file.Close()
	return io.ReadAll(io.LimitReader(file, maxRead))
}
