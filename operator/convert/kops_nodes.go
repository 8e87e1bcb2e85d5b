package convert

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"net"
	"path"
	"slices"
	"strings"
	"unicode/utf8"
)

// kopsNodeSettings converts what a Cluster and an InstanceGroup can both put on nodes.
func (c *converter) kopsNodeSettings(spec *field, section place) {
	for _, asset := range spec.get("fileAssets").items() {
		c.kopsFile(asset, section)
	}
	for i, hook := range spec.get("hooks").items() {
		c.kopsHook(hook, i, section)
	}
	for _, line := range spec.get("sysctlParameters").items() {
		if name, value, ok := strings.Cut(line.String(), "="); ok && !strings.HasPrefix(name, "#") {
			c.set(line, section.at("sysctls").key(strings.TrimSpace(name)), strings.TrimSpace(value))
		} else {
			c.skip(line, "it sets nothing")
		}
	}
	c.person(spec.get("packages"), "install them in the AMI")

	c.kopsContainerd(spec.get("containerd"), section)
	c.skipAll(spec, "nodes run containerd", "containerRuntime", "docker")
	c.kopsProxy(spec.get("egressProxy"))

	assets := spec.get("assets")
	c.setText(cmp.Or(assets.get("containerRegistry"), assets.get("containerProxy")), at("kubernetes.imageRepository"))
	c.skipRest(assets, "`rekindle mirror` puts programs and images into the store")
}

// kopsSection returns the section for an entry's roles, or false if no node has any of them.
func kopsSection(entry *field, section place) (place, bool) {
	roles := entry.get("roles").texts()
	master, node := slices.Contains(roles, "Master") || slices.Contains(roles, "ControlPlane"), slices.Contains(roles, "Node")
	switch {
	case len(roles) == 0, master && node, section != nil:
		return section, true
	case master:
		return masters, true
	}
	return minions, node
}

func (c *converter) kopsFile(asset *field, section place) {
	section, needed := kopsSection(asset, section)
	content, err := []byte(asset.get("content").String()), error(nil)
	if asset.get("isBase64").isTrue() {
		content, err = base64.StdEncoding.DecodeString(string(content))
	}

	switch {
	case !needed:
		c.skip(asset, "no node has its role")
	case err != nil || !utf8.Valid(content):
		c.person(asset, "it is not text: put it into the store, and name it in `files` with from:")
	default:
		target := cmp.Or(asset.get("path").String(), "/srv/kubernetes/assets/"+asset.get("name").String())
		c.file(asset, section, target, cmp.Or(asset.get("mode").String(), "0440"), string(content))
	}
}

// kopsHook makes the unit that nodeup would (nodeup/pkg/model/hooks.go).
func (c *converter) kopsHook(hook *field, i int, section place) {
	section, needed := kopsSection(hook, section)
	name := cmp.Or(hook.get("name").String(), fmt.Sprintf("kops-hook-%d", i))
	if !slices.Contains([]string{".service", ".timer", ".mount", ".socket", ".path", ".target"}, path.Ext(name)) {
		name += ".service"
	}

	content := hook.get("manifest").String()
	if !hook.get("useRawManifest").isTrue() {
		head := "[Unit]\nDescription=Kops Hook " + name + "\n"
		for _, unit := range hook.get("requires").texts() {
			head += "Requires=" + unit + "\n"
		}
		for _, unit := range hook.get("before").texts() {
			head += "Before=" + unit + "\n"
		}
		content = head + "\n[Service]\n" + strings.TrimSpace(content) + "\n"
	}

	switch {
	case !needed, hook.get("disabled").isTrue():
		c.skip(hook, "it is disabled, or no node has its role")
	case hook.get("execContainer") != nil:
		c.person(hook, "it runs a container: make a DaemonSet or one of `staticPods` of it")
	case slices.Equal(section, masters):
		c.person(hook, "only masters have it, and all nodes can read cluster.yaml: write it as one of roles.master.units, without its secrets")
	default:
		c.add(hook, section.at("units"), map[string]any{"name": name, "content": content})
	}
}

func (c *converter) kopsContainerd(f *field, section place) {
	for _, registry := range f.get("registryMirrors").entries() {
		var mirrors []any
		for _, url := range registry.texts() {
			mirrors = append(mirrors, map[string]any{"url": url})
		}
		c.add(registry, section.at("containerd.registries"), map[string]any{"host": strings.Replace(registry.key, "*", "_default", 1), "mirrors": mirrors})
	}
	c.setText(f.get("sandboxImage"), section.at("containerd.sandboxImage"))
	c.personAll(f, "write what you need of it as TOML in containerd.config, with the keys of containerd 2", "configOverride", "configAdditions", "nri")
	c.personAll(f, "install the runtime in the AMI, and name it in containerd.runtimes", "nvidiaGPU", "gvisor")
	c.skipAll(f, "`rekindle mirror` chooses the programs", "version", "runc", "packages", "skipInstall", "installCriCtl", "installNerdCtl")
	c.skipAll(f, byAgent, "logLevel", "address", "state")
	c.usable(f)
}

func (c *converter) kopsProxy(f *field) {
	server := f.get("httpProxy")
	if server.get("user") != nil || server.get("password") != nil {
		c.person(server, "it has a login, and all nodes can read cluster.yaml: set HTTP_PROXY and HTTPS_PROXY in env if that is acceptable")
	}
	if c.usable(server) {
		url := "http://" + net.JoinHostPort(server.get("host").String(), cmp.Or(server.get("port").String(), "80"))
		c.set(server, at("env.HTTPS_PROXY"), url)
		c.imply(at("env.HTTP_PROXY"), url)
	}
	c.setText(f.get("excludes"), at("env.NO_PROXY"))
}
