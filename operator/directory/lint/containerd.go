package lint

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"
)

// The plugins of containerd 2 that serve the kubelet. The first one had all their settings in containerd 1.
const (
	oldPlugin     = "io.containerd.grpc.v1.cri"
	runtimePlugin = "io.containerd.cri.v1.runtime"
	imagesPlugin  = "io.containerd.cri.v1.images"
)

// containerd checks the merged config.toml as containerd's CRI plugin does (internal/cri/config/config.go).
func (l *linter) containerd() {
	const setting = "containerd.config"
	var file map[string]any
	if toml.Unmarshal([]byte(l.file("/etc/containerd/config.toml")), &file) != nil || file["version"] != int64(3) {
		return
	}

	for _, moved := range [][2]string{{"containerd", runtimePlugin}, {"cni", runtimePlugin}, {"registry", imagesPlugin}, {"sandbox_image", imagesPlugin}} {
		if _, set := table(file, "plugins", oldPlugin)[moved[0]]; set {
			l.fail(setting, fmt.Sprintf("containerd 2 ignores %s under plugins.'%s'", moved[0], oldPlugin),
				fmt.Sprintf("use containerd.runtimes, .registries or .sandboxImage, or write it under plugins.'%s'", moved[1]))
		}
	}

	registry := table(file, "plugins", imagesPlugin, "registry")
	if path, _ := registry["config_path"].(string); path != "" && len(table(registry, "mirrors")) > 0 {
		l.fail(setting, "containerd's CRI plugin does not load with both registry.mirrors and the role's config_path", "use containerd.registries")
	}
	for _, host := range slices.Sorted(maps.Keys(table(registry, "configs"))) {
		if len(table(registry, "configs", host, "auth")) > 0 {
			l.warn(setting, "every node and every user on it can read the login for "+host, "use containerd.logins")
		}
	}

	own := table(file, "plugins", runtimePlugin, "containerd")
	runtimes := table(own, "runtimes")
	if name, _ := own["default_runtime_name"].(string); name != "" && name != "runc" && runtimes[name] == nil {
		l.fail(setting, fmt.Sprintf("containerd's CRI plugin does not load, because default_runtime_name %q is no runtime", name),
			"the runtimes are "+strings.Join(slices.Sorted(maps.Keys(runtimes)), ", "))
	}
}

// table returns the table at a path, or nil.
func table(in map[string]any, path ...string) map[string]any {
	for _, key := range path {
		in, _ = in[key].(map[string]any)
	}
	return in
}
