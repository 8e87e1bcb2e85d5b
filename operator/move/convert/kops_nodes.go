package convert

import (
	"cmp"
	"encoding/base64"
	"net"
	"slices"
	"strings"
	"unicode/utf8"
)

// kopsNodeSettings converts what a Cluster and an InstanceGroup can both put on nodes.
func (c *converter) kopsNodeSettings(spec *field, section place) {
	for _, asset := range spec.get("fileAssets").items() {
		c.kopsFile(asset, section)
	}
	c.kopsHooks(spec.get("hooks").items(), section)
	for _, line := range spec.get("sysctlParameters").items() {
		if name, value, ok := strings.Cut(line.String(), "="); ok && !strings.HasPrefix(name, "#") {
			c.set(line, section.at("sysctls").key(strings.TrimSpace(name)), strings.TrimSpace(value))
		} else {
			c.skip(line, "it sets nothing")
		}
	}
	c.person(spec.get("packages"), "install them in the AMI")

	c.kopsContainerd(spec.get("containerd"), section)
	c.skipUsual(spec, usual{"containerRuntime": "containerd", "docker.skipInstall": "true"}, "nodes run containerd: put what you need into its section")
	c.kopsProxy(spec.get("egressProxy"))

	assets := spec.get("assets")
	c.setText(cmp.Or(assets.get("containerRegistry"), assets.get("containerProxy")), at("kubernetes.imageRepository"))
	c.person(assets.get("fileRepository"), "give it to `rekindle mirror` if that cannot reach the projects' own downloads: see docs/reference/commands.md")
	c.usable(assets)
}

// kopsSection returns the section for an entry's roles, or false if no node has any of them.
func kopsSection(entry *field, section place) (place, bool) {
	roles := entry.get("roles").texts()
	master, node := slices.Contains(roles, "Master") || slices.Contains(roles, "ControlPlane"), slices.Contains(roles, "Node")
	switch {
	case len(roles) == 0, master && node:
		return section, true
	case slices.Equal(section, masters):
		return section, master
	case section != nil:
		return section, node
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
	c.skipAll(f, "`rekindle mirror` chooses the programs", "version", "runc.version")
	c.skipUsual(f, usual{"packages": "", "runc.packages": "", "skipInstall": "false", "installCriCtl": "true", "installNerdCtl": "false"},
		"nodes install what `rekindle mirror` has gathered: replace or add programs in the directory")
	c.skipUsual(f, usual{"logLevel": "info", "address": runtimes, "state": "/run/containerd"}, "set it in containerd.config, if you need it")
	c.usable(f)
}

// kopsProxy carries the proxy to user-data, because a node needs it to read cluster.yaml.
func (c *converter) kopsProxy(f *field) {
	server, excludes := f.get("httpProxy"), f.get("excludes")
	for _, name := range []string{"user", "password"} {
		c.person(server.get(name), "add USER:PASSWORD@ to the Terraform variable proxy.url, where every node can read it: see docs/guides/proxy.md")
	}
	host, port := server.get("host"), server.get("port")
	if !c.usable(host) {
		c.person(excludes, "there is no proxy's host: set the Terraform variable proxy, as docs/guides/proxy.md says")
		return
	}

	// kOps takes a host with or without the scheme.
	c.terraform.Proxy.URL = "http://" + net.JoinHostPort(strings.TrimPrefix(host.String(), "http://"), cmp.Or(port.String(), "80"))
	c.variable(host, "proxy.url")
	c.variable(port, "proxy.url")
	if c.usable(excludes) {
		c.terraform.Proxy.NoProxy = excludes.commaList()
		c.variable(excludes, "proxy.no_proxy")
	}
	c.todo("AMI", "its builder needs the proxy too: add -var proxy_url=URL to packer/build.sh")
}
