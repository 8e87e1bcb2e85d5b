package config

import (
	"errors"
	"fmt"
	"strings"

	"github.com/pelletier/go-toml/v2"
)

// Containerd configures the container runtime.
type Containerd struct {
	// SandboxImage is the pause image, which is pinned and never garbage-collected. The default follows
	// `kubernetes.imageRepository`.
	SandboxImage string `yaml:"sandboxImage,omitempty"`
	// Registries are the mirrors and CAs of image registries. Each entry becomes `certs.d/HOST/hosts.toml`.
	Registries []Registry `yaml:"registries,omitempty"`
	// Logins is a `config.json` with `auths`, as `docker login` writes it without a credential helper. The kubelet pulls
	// with these logins within five minutes of a change. They do not cover the sandbox image.
	Logins Ref `yaml:"logins,omitempty"`
	// Runtimes are further programs with runc's interface, by the handler that a RuntimeClass names:
	// `nvidia: /usr/bin/nvidia-container-runtime`. The machine's image must have the program.
	Runtimes map[string]string `yaml:"runtimes,omitempty" keys:"runtime"`
	// DefaultRuntime is the runtime of pods that name no RuntimeClass. When absent, it is `runc`.
	DefaultRuntime string `yaml:"defaultRuntime,omitempty"`
	// Config is TOML that is merged over the role's `config.toml`.
	Config string `yaml:"config,omitempty"`
}

// Registry sends pulls from one registry host to mirrors.
type Registry struct {
	// Host is the registry's name in image references, such as `registry.k8s.io`, or `_default` for all others. Required and
	// unique.
	Host string `yaml:"host"`
	// Server is the URL of the registry itself, which is tried after the mirrors.
	Server string `yaml:"server,omitempty"`
	// CA is the absolute path of a CA bundle on the node, for the registry itself.
	CA string `yaml:"ca,omitempty"`
	// Mirrors are the registry's mirrors, tried in order.
	Mirrors []Mirror `yaml:"mirrors,omitempty"`
}

// Mirror is one registry mirror.
type Mirror struct {
	// URL is the mirror's address, such as `https://mirror.internal/v2/k8s`. Required.
	URL string `yaml:"url"`
	// OverridePath says that `url` contains the full path of the API.
	OverridePath bool `yaml:"overridePath,omitempty"`
	// SkipVerify accepts any certificate from the mirror, and causes a warning.
	SkipVerify bool `yaml:"skipVerify,omitempty"`
	// CA is the absolute path of a CA bundle on the node, for this mirror.
	CA string `yaml:"ca,omitempty"`
}

func (v *validator) containerd() {
	c := v.config.Containerd
	if v.isSet("containerd.sandboxImage") { // otherwise it follows from imageRepository, which is checked
		v.image("containerd.sandboxImage", c.SandboxImage)
	}
	for i, r := range c.Registries {
		path := itemPath("containerd.registries", i)
		switch {
		case r.Host == "":
			v.fail(path+".host", "a registry without a host", "write the registry's name as it appears in image references, or _default")
		case r.Host != "_default" && !isHost(r.Host):
			v.fail(path+".host", "not a registry host: "+quote(r.Host), "write HOST or HOST:PORT without scheme and path, or _default")
		}
		if r.Server != "" {
			v.endpoint(path+".server", r.Server, []string{"https", "http"}, true)
		}
		if r.CA != "" {
			v.filePath(path+".ca", r.CA)
		}
		if r.Server == "" && r.CA == "" && len(r.Mirrors) == 0 {
			v.fail(path, "a registry without mirrors", "add mirrors, or remove it")
		}
		for j, m := range r.Mirrors {
			v.mirror(itemPath(path+".mirrors", j), m)
		}
	}
	uniqueBy(v, "containerd.registries", c.Registries, func(r Registry) string { return r.Host }, ".host")
	for name, program := range c.Runtimes {
		v.filePath(childPath("containerd.runtimes", name), program)
	}
	if name := c.DefaultRuntime; name != "" && name != "runc" && c.Runtimes[name] == "" {
		v.fail("containerd.defaultRuntime", "there is no runtime "+quote(name), "add it to containerd.runtimes")
	}
	var parsed map[string]any
	if err := toml.Unmarshal([]byte(c.Config), &parsed); err != nil {
		where := ""
		if e, ok := errors.AsType[*toml.DecodeError](err); ok {
			line, column := e.Position()
			where = fmt.Sprintf("line %d, column %d of the value: ", line, column)
		}
		v.fail("containerd.config", "not TOML: "+where+strings.TrimPrefix(err.Error(), "toml: "), "correct it; quote strings with double quotes")
	}
}

func (v *validator) mirror(path string, m Mirror) {
	if m.URL == "" {
		v.fail(path+".url", "a mirror without a URL", "write https://HOST")
	} else if u := v.endpoint(path+".url", m.URL, []string{"https", "http"}, true); u != nil && u.Scheme == "http" && !isLoopback(u.Hostname()) {
		v.warn(path+".url", "http:// lets an on-path attacker replace images that are pulled by tag", "use https://, with ca for a private CA")
	}
	if m.SkipVerify {
		v.warn(path+".skipVerify", "the mirror's certificate is not verified", "set ca instead")
	}
	if m.CA != "" {
		v.filePath(path+".ca", m.CA)
	}
}
