package plan

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"rekindle/agent/config"
)

const admissionFlag = "--enable-admission-plugins="

// withRepeated replaces each flag that the operator repeats with one flag for each value.
func withRepeated(flags []string, repeated map[string][]string) []string {
	for _, name := range keys(repeated) {
		flags = slices.DeleteFunc(flags, func(flag string) bool { return strings.HasPrefix(flag+"=", "--"+name+"=") })
		for _, value := range repeated[name] {
			flags = append(flags, "--"+name+"="+value)
		}
	}
	return flags
}

// withAdmissionPlugins adds plugins to those that the API server's flags enable.
func withAdmissionPlugins(flags, plugins []string) []string {
	if len(plugins) == 0 {
		return flags
	}
	at := slices.IndexFunc(flags, func(flag string) bool { return strings.HasPrefix(flag, admissionFlag) })
	if at < 0 {
		return append(flags, admissionFlag+strings.Join(plugins, ","))
	}

	enabled := strings.FieldsFunc(strings.TrimPrefix(flags[at], admissionFlag), func(r rune) bool { return r == ',' })
	for _, plugin := range plugins {
		if !slices.Contains(enabled, plugin) {
			enabled = append(enabled, plugin)
		}
	}
	flags[at] = admissionFlag + strings.Join(enabled, ",")
	return flags
}

// extendComponents gives the components' pods the operator's mounts, proxy and FIPS mode. It changes the rendered pod, so an overlay's
// own template gets them too.
func (m *maker) extendComponents() {
	all := components(m.config)
	for _, name := range keys(all) {
		c, at := all[name], m.find(path.Join(manifestsDir, name+".yaml"))
		env := m.podProxyEnv(name, c.UseProxy)
		extended := len(c.Mounts) > 0 || len(env) > 0 || c.UseProxy || m.config.FIPS
		if at < 0 || !extended {
			continue
		}
		if err := m.extendPod(&m.plan.Files[at], c, env); err != nil {
			m.fail(problem(m.plan.Files[at].Path, "cannot add mounts or the proxy: %w", err))
		}
	}
}

func (m *maker) extendPod(f *File, c config.Component, env map[string]string) error {
	pod, err := parsePod(f.Content)
	if err != nil {
		return err
	}

	for i, mount := range c.Mounts {
		pod.mount(fmt.Sprintf("mount-%d", i), mapping{"path": mount.Path}, !mount.Writable)
		if strings.Contains(f.Content, InputsMark) { // a component reads most files only when it starts
			f.Inputs = append(f.Inputs, m.operatorFilesBelow(mount.Path)...)
		}
	}
	if env[certDirVariable] != "" {
		pod.mount("proxy-ca", mapping{"path": proxyCADir}, true)
		if strings.Contains(f.Content, InputsMark) {
			f.Inputs = append(f.Inputs, proxyCADir+"/*")
		}
	}
	for _, name := range slices.Concat(proxyVariables, noProxyVariables, []string{certDirVariable}) {
		if value := env[name]; value != "" {
			pod.setEnv(name, strings.ReplaceAll(value, "$", "$$")) // the kubelet expands $(NAME)
		}
	}
	if m.config.FIPS {
		pod.setEnv("GODEBUG", fipsMode)
	}

	f.Content, err = pod.text()
	return err
}

// operatorFilesBelow returns the paths in `files` that a mount covers.
func (m *maker) operatorFilesBelow(mount string) (paths []string) {
	for _, f := range m.config.Files {
		if f.Path == mount || strings.HasPrefix(f.Path, mount+"/") {
			paths = append(paths, f.Path)
		}
	}
	return paths
}
