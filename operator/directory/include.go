package directory

import (
	"bytes"
	"path/filepath"

	"rekindle/agent/config"
	"rekindle/operator/directory/repository"
)

// mergeIncluded puts the merged settings in the place of a cluster.yaml that includes files. Those files are not published.
func (d *Directory) mergeIncluded() error {
	data, _ := d.readFile(ClusterFile) // Config reports the error
	merged, included := repository.Include(config.Layer{Name: d.Place(ClusterFile), Data: data})
	if bytes.Equal(merged.Data, data) {
		return nil
	}

	for _, path := range included {
		if name, err := filepath.Rel(repository.RealPath(d.Name), path); err == nil && filepath.ToSlash(name) != ClusterFile {
			d.omitted[filepath.ToSlash(name)] = true
		}
	}
	d.Shared = included
	byPool := config.ByPool(merged)
	d.clusterFile = func() (map[string]config.Layer, error) { return byPool, nil }
	d.shared[ClusterFile] = true
	return d.keep(ClusterFile, merged.Data)
}
