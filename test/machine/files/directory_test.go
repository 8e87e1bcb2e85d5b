//go:build machine

package files

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"rekindle/agent/apply"
	"rekindle/test/lab/binaries"
)

// clusterYAML has short timeouts, so that a draw takes minutes. The tags name the cluster.
const clusterYAML = `kubernetes: {version: %s}
etcd: {version: %s}
discovery: {mode: gossip}
timeouts: {resync: 1m, assets: 30s, unit: 1m}
`

// writeDirectory replaces dir with a cluster's directory that has these files.
func writeDirectory(dir string, files []file) error {
	versions := binaries.Default
	etcd := fmt.Sprintf("etcd-release/v%s/linux/%s/etcd", versions.Etcd, runtime.GOARCH)
	content := map[string]string{etcd: "#!/bin/sh\nexec /usr/bin/etcd \"$@\"\n"}

	var listed, assets []map[string]any
	archives := map[string][]file{}
	for _, f := range files {
		switch f.way {
		case byFiles:
			listed = append(listed, map[string]any{"path": f.path, "content": f.content})
		case byOverlay:
			content["roles/etcd/rootfs"+f.path] = f.content
		default:
			archives[unpackedIn(f)] = append(archives[unpackedIn(f)], f)
		}
	}

	for i, in := range slices.Sorted(maps.Keys(archives)) {
		object := fmt.Sprintf("drawn/%d.tar", i)
		packed, err := pack(in, archives[in])
		if err != nil {
			return err
		}
		content[object] = packed
		assets = append(assets, map[string]any{"object": object, "path": in, "unpack": true})
	}

	content["cluster.yaml"] = fmt.Sprintf(clusterYAML, versions.Kubernetes, versions.Etcd) + yamlList("files", listed)
	if len(assets) > 0 {
		content["roles/etcd/role.yaml"] = yamlList("assets", assets)
	}

	errs := []error{os.RemoveAll(dir)}
	for name, text := range content {
		to := filepath.Join(dir, name)
		errs = append(errs, os.MkdirAll(filepath.Dir(to), 0o755), os.WriteFile(to, []byte(text), 0o644))
	}
	return errors.Join(errs...)
}

// yamlList returns a line of YAML, or nothing for an empty list.
func yamlList(key string, items []map[string]any) string {
	if len(items) == 0 {
		return ""
	}
	text, _ := json.Marshal(items) // they have only texts and booleans
	return fmt.Sprintf("%s: %s\n", key, text)
}

// unpackedIn returns the directory in which a file's archive is unpacked.
func unpackedIn(f file) string {
	dir := path.Dir(f.path)
	if f.way == byDeepArchive && apply.MayWrite(path.Dir(dir)) {
		return path.Dir(dir)
	}
	return dir
}

// pack returns a tar archive of files, which is to be unpacked in dir.
func pack(dir string, files []file) (string, error) {
	var packed bytes.Buffer
	archive := tar.NewWriter(&packed)

	var errs []error
	hasDir := map[string]bool{".": true}
	for _, f := range files {
		name := strings.TrimPrefix(f.path, dir+"/")
		if !hasDir[path.Dir(name)] {
			hasDir[path.Dir(name)] = true
			errs = append(errs, archive.WriteHeader(&tar.Header{Name: path.Dir(name) + "/", Mode: 0o755, Typeflag: tar.TypeDir}))
		}

		header := &tar.Header{Name: name, Mode: 0o644, Size: int64(len(f.content)), Typeflag: tar.TypeReg}
		errs = append(errs, archive.WriteHeader(header))
		_, err := archive.Write([]byte(f.content))
		errs = append(errs, err)
	}
	errs = append(errs, archive.Close())
	return packed.String(), errors.Join(errs...)
}
