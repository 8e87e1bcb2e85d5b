//go:build kubernetes

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v4"

	"rekindle/agent/assets"
	"rekindle/operator/mirror"
	"rekindle/test/machine/kubernetes/cluster"
)

// digests compares the image digests in a minion's containerd with the registry digests in mirror.lock.
func digests(ctx context.Context, w *world, o cluster.Options) error {
	data, err := os.ReadFile(filepath.Join(o.Assets, assets.MirrorLock))
	if err != nil {
		return err
	}
	var lock mirror.Lock
	if err := yaml.Unmarshal(data, &lock); err != nil {
		return err
	}
	for _, m := range w.Machines() {
		if m.Group != "minion" {
			continue
		}
		found, err := m.Run(ctx, "/opt/containerd/bin/ctr", "--namespace=k8s.io", "images", "list")
		if err != nil {
			return err
		}
		compared := 0
		for _, file := range lock.Files {
			if !strings.HasPrefix(file.Path, "images/") || strings.Contains(file.Path, "/master/") {
				continue
			}
			compared++
			if !strings.Contains(strings.Join(strings.Fields(found), " "), file.From+" application/vnd.oci.image.index.v1+json "+file.Digest) {
				return fmt.Errorf("%s has not the digest %s:\n%s", file.From, file.Digest, found)
			}
		}
		if compared < 4 {
			return fmt.Errorf("only %d images were gathered", compared)
		}
		return nil
	}
	return errors.New("there is no minion")
}
