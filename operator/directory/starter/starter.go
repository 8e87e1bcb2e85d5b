// Package starter writes the directory of a new cluster.
package starter

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"rekindle/agent/config"
	"rekindle/internal/osfile"
	"rekindle/operator/directory"
)

// SchemaFile is the JSON Schema that cluster.yaml names for editors. It is hidden, so it is not published.
const SchemaFile = ".cluster.schema.json"

// Options are the settings that every cluster needs. Store may be "".
type Options struct{ Cluster, Kubernetes, Store string }

const schemaLine = "# yaml-language-server: $schema=" + SchemaFile + "\n"

const clusterFile = schemaLine + `# The settings that all nodes share. docs/reference/fields.md lists them all.
cluster: %s
%skubernetes:
  version: %s
join:
  iamRoles: [%s] # the instances of these IAM roles may join
images:
  onDemand: true # nodes pull from the store what pods need
audit:
  upload: true # the audit log outlives the masters

# Settings for the nodes of one role, and for those whose user-data says "pool: gpu":
# roles:
#   minion:
#     node: {maxPods: 60}
# pools:
#   gpu:
#     node: {labels: {example.com/pool: gpu}}
`

var gitignore = "# What rekindle mirror downloads. mirror.lock pins it.\n/.mirror/\n/" + strings.Join(directory.DownloadDirs, "/\n/") + "/\n"

const gitattributes = "# Nodes run these files, so a checkout on Windows must not change their lines' ends.\n* text=auto eol=lf\n"

// Write creates the directory's files, and returns their names. It changes no file that exists, and refuses a directory that has a
// cluster.yaml.
func Write(dir string, o Options) (written []string, err error) {
	store := ""
	if o.Store != "" {
		store = "store: " + strconv.Quote(o.Store) + "\n"
	}
	cluster := fmt.Appendf(nil, clusterFile, strconv.Quote(o.Cluster), store, strconv.Quote(o.Kubernetes), strconv.Quote(o.Cluster+"-minion"))
	if _, problems := config.Load(config.Layer{Data: cluster}); problems.Err() != nil {
		first := problems.Errors()[0]
		return nil, fmt.Errorf("%s: %s (%s)", first.Path, first.Message, first.Remedy)
	}
	return write(dir, cluster)
}

// WriteConfig is like Write, for a cluster.yaml that is given.
func WriteConfig(dir string, cluster []byte) (written []string, err error) {
	return write(dir, append([]byte(schemaLine), cluster...))
}

func write(dir string, cluster []byte) (written []string, err error) {
	if _, err := os.Lstat(filepath.Join(dir, "cluster.yaml")); err == nil {
		return nil, fmt.Errorf("%s has a cluster.yaml already: choose another directory", dir)
	}

	schema, err := json.MarshalIndent(config.JSONSchema(), "", "  ")
	if err = errors.Join(err, os.MkdirAll(filepath.Join(dir, "addons"), 0o755)); err != nil {
		return nil, err
	}
	for _, f := range []struct {
		name string
		data []byte
	}{{SchemaFile, append(schema, '\n')}, {".gitignore", []byte(gitignore)}, {".gitattributes", []byte(gitattributes)},
		{"addons/.gitkeep", nil}, {"cluster.yaml", cluster}} {
		err := create(filepath.Join(dir, f.name), f.data)
		if errors.Is(err, fs.ErrExist) {
			continue
		}
		if err != nil {
			return written, err
		}
		written = append(written, f.name)
	}
	return written, nil
}

// create writes a whole file or none. It returns fs.ErrExist if the path is taken.
func create(path string, data []byte) error {
	if _, err := os.Lstat(path); err == nil {
		return fs.ErrExist
	}
	return osfile.WriteFile(path, data, 0o644, "")
}
