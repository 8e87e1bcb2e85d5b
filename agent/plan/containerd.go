package plan

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"rekindle/agent/config"
	"rekindle/agent/facts"
)

// containerd merges the operator's TOML over the role's config.toml and writes the registries.
func (m *maker) containerd() {
	i := m.find(containerdConfig)
	if i < 0 {
		return // a role without containerd
	}
	for _, text := range []string{runtimesTOML(m.config.Containerd), m.config.Containerd.Config} {
		if strings.TrimSpace(text) == "" {
			continue
		}
		merged, err := mergeTOML(m.plan.Files[i].Content, text)
		if err != nil {
			m.fail(problem("containerd.config", "%w", err))
			return
		}
		m.plan.Files[i].Content = merged
	}
	for _, r := range m.registries() {
		m.put("containerd.registries", File{Path: hostsPath(r.Host), Mode: 0o644, Content: hostsTOML(r)})
	}
	if logins := m.config.Containerd.Logins; logins != "" {
		m.put("containerd.logins", File{Path: kubeletLogins, Mode: 0o600, From: logins})
	}
}

// defaultRegistryPort is the default of images.port.
const defaultRegistryPort = 3991

// RegistryAddress returns where the agent serves the store's images. Simulated nodes share a host, so each uses its own address.
func RegistryAddress(c *config.Config, self facts.Instance) netip.AddrPort {
	address := netip.MustParseAddr("127.0.0.1")
	if self.PrivateIPv4.IsLoopback() {
		address = self.PrivateIPv4
	}
	return netip.AddrPortFrom(address, uint16(cmp.Or(c.Images.Port, defaultRegistryPort)))
}

// registries returns the operator's registries, with the agent as the first mirror of all. containerd reads _default only for a
// registry that has no directory of its own.
func (m *maker) registries() []config.Registry {
	const others = "_default"
	all := slices.Clone(m.config.Containerd.Registries)
	if !m.config.Images.OnDemand {
		return all
	}

	if !slices.ContainsFunc(all, func(r config.Registry) bool { return r.Host == others }) && m.find(hostsPath(others)) < 0 {
		all = append(all, config.Registry{Host: others})
	}
	for i, r := range all {
		all[i].Mirrors = append([]config.Mirror{{URL: m.registryURL()}}, r.Mirrors...)
	}
	return all
}

func (m *maker) registryURL() string {
	return "http://" + RegistryAddress(m.config, m.in.Facts.Instance).String()
}

func hostsPath(host string) string { return path.Join("/etc/containerd/certs.d", host, "hosts.toml") }

// ConfiguresPulls reports whether a path is one that a plan fills from the settings of registries and their logins.
func ConfiguresPulls(name string) bool {
	return name == kubeletLogins || name == hostsPath(path.Base(path.Dir(name)))
}

// warnOfBypass names the operator's own files that keep containerd from asking the agent for a registry's images.
func (m *maker) warnOfBypass() {
	for _, f := range m.plan.Files {
		hosts := hostsPath(path.Base(path.Dir(f.Path)))
		if !m.config.Images.OnDemand || path.Dir(hosts) != path.Dir(f.Path) {
			continue
		}
		if at := m.find(hosts); at < 0 || !strings.Contains(m.plan.Files[at].Content, m.registryURL()) {
			m.warn("images.onDemand: containerd does not ask the agent for the images of %s: use containerd.registries, "+
				"or make %s the first host of your hosts.toml", path.Dir(hosts), m.registryURL())
		}
	}
}

// kubeletLogins is the first place where the kubelet looks for credentials. It reads the file again every five minutes (Kubernetes,
// pkg/credentialprovider).
const kubeletLogins = "/var/lib/kubelet/config.json"

// runtimesTOML returns the operator's runtimes in containerd's format.
func runtimesTOML(c config.Containerd) string {
	const table = "plugins.'io.containerd.cri.v1.runtime'.containerd"
	var b strings.Builder
	if c.DefaultRuntime != "" {
		fmt.Fprintf(&b, "[%s]\ndefault_runtime_name = %s\n", table, tomlString(c.DefaultRuntime))
	}
	for _, name := range keys(c.Runtimes) {
		fmt.Fprintf(&b, "[%s.runtimes.%s]\nruntime_type = 'io.containerd.runc.v2'\n", table, name)
		fmt.Fprintf(&b, "[%s.runtimes.%s.options]\nBinaryName = %s\nSystemdCgroup = true\n", table, name, tomlString(c.Runtimes[name]))
	}
	return b.String()
}

func tomlString(text string) string {
	quoted, _ := toJSON(text) // a JSON string is a TOML basic string
	return quoted
}

// mergeTOML merges tables recursively and replaces all other values.
func mergeTOML(base, over string) (string, error) {
	var a, b map[string]any
	if err := toml.Unmarshal([]byte(base), &a); err != nil {
		return "", tomlError(err)
	}
	if err := toml.Unmarshal([]byte(over), &b); err != nil {
		return "", tomlError(err)
	}
	out, err := toml.Marshal(mergeMaps(a, b))
	return string(out), err
}

func mergeMaps(a, b map[string]any) map[string]any {
	for key, value := range b {
		inner, ok := value.(map[string]any)
		if base, both := a[key].(map[string]any); ok && both {
			a[key] = mergeMaps(base, inner)
			continue
		}
		a[key] = value
	}
	return a
}

// hostsTOML builds the file without an encoder, because containerd tries the hosts in the order of the file.
func hostsTOML(r config.Registry) string {
	var b strings.Builder
	if r.Server != "" {
		b.WriteString("server = " + tomlString(r.Server) + "\n")
	}
	if r.CA != "" {
		b.WriteString("ca = " + tomlString(r.CA) + "\n")
	}
	for _, mirror := range r.Mirrors {
		b.WriteString("\n[host." + tomlString(mirror.URL) + "]\n  capabilities = [\"pull\", \"resolve\"]\n")
		if mirror.OverridePath {
			b.WriteString("  override_path = true\n")
		}
		if mirror.SkipVerify {
			b.WriteString("  skip_verify = true\n")
		}
		if mirror.CA != "" {
			b.WriteString("  ca = " + tomlString(mirror.CA) + "\n")
		}
	}
	return strings.TrimPrefix(b.String(), "\n")
}

func checkTOML(text string) []error {
	var v map[string]any
	if err := toml.Unmarshal([]byte(text), &v); err != nil {
		return []error{tomlError(err)}
	}
	return nil
}

// tomlError prefixes err with its position.
func tomlError(err error) error {
	if e, ok := errors.AsType[*toml.DecodeError](err); ok {
		line, column := e.Position()
		return problem(fmt.Sprintf("line %d:%d", line, column), "%s", e.Error())
	}
	return err
}
