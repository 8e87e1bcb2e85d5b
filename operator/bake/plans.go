package bake

import (
	"context"
	"errors"
	"os"
	"path"
	"path/filepath"
	"runtime"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/host"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/operator/directory/offline"
)

// Layers returns the image's own configuration, /etc/rekindle/*.yaml below root, sorted by file name.
func Layers(root string) ([]config.Layer, error) {
	dir, err := host.New(root).Path(node.ConfigDir)
	if err != nil {
		return nil, err
	}
	names, err := filepath.Glob(filepath.Join(dir, "*.yaml"))
	var layers []config.Layer
	for _, name := range names {
		data, readErr := os.ReadFile(name)
		err = errors.Join(err, readErr)
		layers = append(layers, config.Layer{Name: path.Join(node.ConfigDir, filepath.Base(name)), Data: data})
	}
	return layers, err
}

// Plans returns a plan for each named role. The store's cluster.yaml overrides the image layers, and own overrides both.
// Instance-specific facts, such as the address, get example values; no asset depends on them.
func Plans(ctx context.Context, objects *assets.Store, names []string, image, own []config.Layer) ([]*plan.Plan, error) {
	layers := append([]config.Layer{{Name: "bake", Data: []byte("cluster: image\n")}}, image...)
	cluster, err := node.StoreLayer(ctx, objects)
	if err != nil {
		return nil, err
	}
	layers = append(layers, cluster...)
	if err := objects.Prefetch(ctx, "roles"); err != nil {
		return nil, err
	}
	in := offline.Files{Layers: append(layers, own...), Facts: offline.Example(), Overlay: objects.FS("roles"), Manifest: objects.Manifest()}
	in.Facts.Machine.Arch = runtime.GOARCH
	var plans []*plan.Plan
	for _, name := range names {
		in.Role = name
		p, err := in.Plan()
		if err != nil {
			return nil, err
		}
		plans = append(plans, p)
	}
	return plans, nil
}
