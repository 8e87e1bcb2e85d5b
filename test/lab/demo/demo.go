// Package demo defines the lab's default cluster: a short cluster.yaml and the assets that the built-in roles need.
package demo

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"

	"rekindle/agent/plan"
	"rekindle/operator/directory/offline"
	"rekindle/test/lab/assets"
	"rekindle/test/lab/binaries"
)

// Roles lists the roles of the demo's groups.
var Roles = []string{"master", "minion", "loadbalancer"}

// clusterYAML is the store's cluster.yaml.
const clusterYAML = `cluster: demo
environment: laboratory
kubernetes:
  version: %s
etcd:
  version: %s
join:
  iamRoles: [rekindle-node]
`

// imageYAML repeats the etcd setting of the lab's image (region/config.go), for planning offline.
const imageYAML = "etcd: {runAs: unit}\n"

// optional lists the objects that roles use only if they are published.
var optional = []string{
	"cri-tools/linux/" + runtime.GOARCH + "/crictl.tar.gz",
	"ecr-credential-provider/linux/" + runtime.GOARCH + "/ecr-credential-provider",
	"images/linux/" + runtime.GOARCH + "/pause.tar",
}

// Assets fills dir for `rekindle publish` with the objects that the roles' plans refer to. own is the user's configuration file. If own is
// empty, Assets also writes the demo's cluster.yaml. Temporary files go in scratch.
func Assets(ctx context.Context, dir, scratch string, b binaries.Set, roles []string, own string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	example := offline.Example()
	example.Machine.Arch = runtime.GOARCH
	facts, err := json.Marshal(example)
	if err != nil {
		return err
	}
	image, seen := filepath.Join(scratch, "image.yaml"), filepath.Join(scratch, "facts.json")
	files := map[string][]byte{seen: facts, image: []byte(imageYAML)}
	if own == "" {
		own = filepath.Join(dir, "cluster.yaml")
		files[own] = fmt.Appendf(nil, clusterYAML, binaries.Default.Kubernetes, binaries.Default.Etcd)
	}
	for path, data := range files {
		if err := os.WriteFile(path, data, 0o644); err != nil {
			return err
		}
	}
	objects := slices.Clone(optional)
	for _, role := range roles {
		named, err := planned(ctx, b.Rekindle, "--role", role, "--facts", seen, "--config", image, "--config", own)
		if err != nil {
			return fmt.Errorf("role %s: %w", role, err)
		}
		objects = append(objects, named...)
	}
	return assets.Make(dir, objects, b)
}

// Mirror publishes the roles' assets to a directory and returns its path. It writes only under dir.
func Mirror(ctx context.Context, dir string, b binaries.Set, roles ...string) (string, error) {
	mirror, assets := filepath.Join(dir, "mirror"), filepath.Join(dir, "assets")
	if err := Assets(ctx, assets, dir, b, roles, ""); err != nil {
		return "", err
	}
	out, err := exec.CommandContext(ctx, b.Rekindle, "publish", assets, "dir://"+mirror).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("publish: %w\n%s", err, out)
	}
	return mirror, nil
}

// planned runs `rekindle plan` and returns the objects that the plan refers to.
func planned(ctx context.Context, binary string, args ...string) ([]string, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, binary, append([]string{"plan"}, args...)...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("rekindle plan: %w\n%s", err, &stderr)
	}
	p, err := plan.Read(bytes.NewReader(out))
	if err != nil {
		return nil, fmt.Errorf("rekindle plan: %w", err)
	}
	var objects []string
	for _, a := range p.Assets {
		objects = append(objects, a.Object)
	}
	return objects, nil
}
