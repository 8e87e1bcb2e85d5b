package plan

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/agent/status/reasons"
	"rekindle/roles"
)

// Paths that have a meaning to the plan.
const (
	manifestsDir      = "/etc/kubernetes/manifests"
	apiServerManifest = manifestsDir + "/kube-apiserver.yaml"
	kubeletConfig     = "/var/lib/kubelet/config.yaml"
	kubeletDropIns    = "/etc/kubernetes/kubelet.conf.d"
	containerdConfig  = "/etc/containerd/config.toml"
	unitsDir          = "/etc/systemd/system"
)

// AgentUnit runs the agent. A plan may have its files, but an apply never stops or restarts it.
const AgentUnit = "rekindle.service"

// Input is all that a plan depends on.
type Input struct {
	Config config.Config // complete: the result of config.Load
	Facts  facts.Facts
	Role   roles.Role
	// Manifest maps the store's objects to their sha256, or to "" if none was published. If the map is empty (on a laptop, or for a
	// bare prefix that cannot be listed), digests stay empty and optional assets are left out.
	Manifest map[string]string
	Memo     *Memo // may be nil
}

// Make computes the desired state of the machine. It is pure: the same Input yields the same Plan. It reports all problems at once, each
// with its location and remedy.
func Make(in Input) (*Plan, error) {
	m := newMaker(in)
	m.make()
	if err := errors.Join(m.errs...); err != nil {
		return nil, reasons.Fail(m.reason(), "", err)
	}
	return m.plan, nil
}

type maker struct {
	in      Input
	config  *config.Config
	data    *Data
	render  *renderer
	plan    *Plan
	origins map[string]string // where a file's content comes from, for messages
	paths   []string          // sorted paths that the plan writes; computed on first use
	missing []string          // assets that the manifest lacks
	errs    []error
}

func newMaker(in Input) *maker {
	return &maker{in: in, origins: map[string]string{}, config: &in.Config, plan: &Plan{Role: in.Role.Name}}
}

// make derives the template data, adds the role's entries and then the operator's, and validates the result.
func (m *maker) make() {
	m.deriveData()
	m.assets()
	m.dirs()
	m.etcd()
	if len(m.errs) > 0 {
		return // later steps would only repeat these errors
	}
	m.authorities()
	m.certs()
	m.files()
	m.encryptionConfig()
	m.addOperatorConfig()
	m.oidcIntoFile()
	m.sysctlsLast()
	m.fileInputs()
	m.units()
	m.orderUnits()
	m.warnUnknownFlags()
	m.warnOfBypass()
	m.warnOfAuditLog()
	m.sort()
	m.checkRevoked()
	if len(m.errs) == 0 {
		for _, err := range check(m.plan, m.in.Memo) {
			m.fail(m.withOrigin(err))
		}
		m.errs = append(m.errs, checkVersion(m.data)...)
	}
}

// withOrigin adds the source of a rendered file to an error about it, so that the operator knows where to fix it.
func (m *maker) withOrigin(err error) error {
	name, _, _ := strings.Cut(err.Error(), ": ")
	origin := m.origins[name]
	if setting := settingByFile[name]; setting != "" {
		origin = setting + " in the configuration"
	}
	if origin == "" {
		return err
	}
	return fmt.Errorf("%w (it comes from %s)", err, origin)
}

// settingByFile maps files to the configuration field that provides most of their content.
var settingByFile = map[string]string{
	"/etc/kubernetes/kubelet.conf.d/50-operator.conf": "kubelet.config",
	"/etc/sysctl.d/90-rekindle.conf":                  "sysctls",
	"/etc/modules-load.d/rekindle.conf":               "modules",
}

func (m *maker) reason() reasons.Reason {
	if len(m.missing) > 0 && len(m.errs) == 1 {
		return reasons.AssetMissing
	}
	return reasons.PlanInvalid
}

func (m *maker) fail(errs ...error) {
	m.errs = append(m.errs, slices.DeleteFunc(errs, func(err error) bool { return err == nil })...)
}

func (m *maker) warn(format string, args ...any) {
	m.plan.Warnings = append(m.plan.Warnings, fmt.Sprintf(format, args...))
}

// deriveData derives the template data.
func (m *maker) deriveData() {
	c, f, role := m.config, m.in.Facts, m.in.Role
	c.Cluster = cmp.Or(c.Cluster, f.Tags.Cluster)
	if c.Cluster == "" {
		m.fail(problem("cluster", "no name: set cluster in the configuration, or tag the instance with rekindle:cluster"))
	}
	m.plan.Cluster = c.Cluster
	d := &Data{
		Cluster: c.Cluster, Role: role.Name,
		Instance: f.Instance, Machine: f.Machine, Config: *c,
		Sysctls: c.Sysctls, Modules: c.Modules,
		controlPlane: hasControlPlane(role),
	}
	m.data = d
	m.render = &renderer{data: d, memo: m.in.Memo, partials: role.Partials, roleAssets: map[string]bool{}, plannedAssets: map[string]bool{}}

	d.Node = m.node()
	m.plan.Node = d.Node.Name
	if m.hasKubelet() {
		m.plan.Network = network(c, f, d.Node.PodNetwork)
	}
	d.Kubernetes = m.kubernetes()
	d.Kubernetes.ServerNames = distinct(append(d.Kubernetes.ServerNames, interfaceAddresses(c, f.Machine)...))
	d.Etcd = m.etcdData()
	d.Node.RestartPause = restartPause(d)
	d.Config.Env = withFIPSMode(c, envWithNoProxy(d))
	d.Env, d.ProxyEnv = environment(d), proxyEnv(d)
	if f.Machine.Arch == "" {
		m.fail(problem("facts.machine.arch", "empty: gather the facts again with `rekindle facts`"))
	}
	if f.Instance.ID != facts.ExampleID && d.controlPlane {
		for _, p := range c.ForeignARNs(f.Instance.Partition) {
			m.warn("%s: %s: %s", p.Path, p.Message, p.Remedy)
		}
	}
	if c.Hardening == "cis" && !d.Kubernetes.Encrypts && m.plan.Role == "master" {
		m.warn("hardening: cis: the benchmark also wants Secrets encrypted in etcd (1.2.27): set kubernetes.encryptionKeys")
	}
	if !f.Machine.CgroupV2 && d.Kubernetes.Minor >= 35 && m.hasKubelet() && c.Kubelet.Config["failCgroupV1"] != false {
		m.warn("the kubelet of Kubernetes 1.35 and later does not start on cgroup v1: boot the machine with cgroup v2, or set " +
			"kubelet.config.failCgroupV1 to false")
	}
}

// hasKubelet reports whether the role runs a kubelet.
func (m *maker) hasKubelet() bool {
	return slices.ContainsFunc(m.in.Role.Files, func(f roles.File) bool { return f.Path == kubeletConfig })
}

func (m *maker) dirs() {
	for _, d := range m.in.Role.Dirs {
		where := "role " + m.in.Role.Name + ": dir " + d.Path
		if mode := m.mode(where, cmp.Or(d.Mode, "0755")); m.when(where, d.When) {
			m.plan.Dirs = append(m.plan.Dirs, Dir{d.Path, mode})
		}
	}
}

// when evaluates a condition.
func (m *maker) when(where, text string) bool {
	ok, err := m.render.when(where, text)
	m.fail(err)
	return ok
}

// text renders a template of one line.
func (m *maker) text(where, text string) string {
	out, err := m.render.template(where, text)
	m.fail(err)
	return strings.TrimSpace(out)
}

func (m *maker) mode(where, text string) Mode {
	mode, err := ParseMode(text)
	if err != nil {
		m.fail(problem(where, "%w", err))
	}
	return mode
}

// files renders the role's files.
func (m *maker) files() {
	for _, f := range m.in.Role.Files {
		if !m.when(f.Source, f.When) {
			continue
		}
		text, err := m.render.file(f)
		m.fail(err)
		m.plan.Files = append(m.plan.Files, File{
			Path: f.Path, Mode: m.mode(f.Source, cmp.Or(f.Mode, "0644")), Content: text, Inputs: m.globs(f.Source, f.Inputs), Exclusive: f.Exclusive,
		})
		m.origins[f.Path] = f.Source
	}
}

// units sets the default start order: first the operator's mounts, swaps and slices, which the role's units may need; then the role's units in
// their order; then the operator's remaining units.
func (m *maker) units() {
	var first, units []Unit
	for _, u := range m.in.Role.Units {
		where := "role " + m.in.Role.Name + ": unit " + u.Name
		if !m.when(where, u.When) {
			continue
		}
		units = append(units, Unit{
			Name: u.Name, State: cmp.Or(u.State, Started), Enable: u.Enable, Reload: u.Reload, Exclusive: u.Exclusive,
			Inputs: m.inputs(m.globs(where, u.Inputs)),
		})
	}
	for _, u := range m.config.Units {
		if u.Name == AgentUnit {
			if u.State == Stopped {
				m.warn("units: %s stays started, or no publication could start it again: remove its state", AgentUnit)
			}
			continue
		}
		unit := Unit{Name: u.Name, State: cmp.Or(u.State, Started)}
		// systemd cannot enable a unit without an [Install] section.
		unit.Enable = unit.State != Stopped && (u.Content == "" || strings.Contains("\n"+u.Content, "\n[Install]"))
		unit.Inputs = m.inputs([]string{path.Join(unitsDir, u.Name), path.Join(unitsDir, u.Name+".d", "*")})
		switch i := slices.IndexFunc(units, func(old Unit) bool { return old.Name == u.Name }); {
		case i >= 0: // naming a unit of the role adds drop-ins to it or changes its state; it keeps its place
			units[i].State = unit.State
			units[i].Inputs = slices.Compact(slices.Sorted(slices.Values(append(units[i].Inputs, unit.Inputs...))))
		case slices.Contains([]string{".mount", ".automount", ".swap", ".slice"}, path.Ext(u.Name)):
			first = append(first, unit)
		default:
			units = append(units, unit)
		}
	}
	m.plan.Units = slices.Concat(first, units)
}

// sort orders the plan's entries by path. Units keep their start order.
func (m *maker) sort() {
	slices.SortFunc(m.plan.Dirs, func(a, b Dir) int { return cmp.Compare(a.Path, b.Path) })
	slices.SortFunc(m.plan.Authorities, func(a, b Authority) int { return cmp.Compare(a.Path, b.Path) })
	slices.SortFunc(m.plan.Certs, func(a, b Cert) int { return cmp.Compare(a.Path, b.Path) })
	slices.SortFunc(m.plan.Files, byPath)
	slices.SortFunc(m.plan.Assets, func(a, b Asset) int {
		return cmp.Or(cmp.Compare(a.Path, b.Path), cmp.Compare(a.Object, b.Object))
	})
	slices.Sort(m.plan.Warnings)
	m.plan.Warnings = slices.Compact(m.plan.Warnings)
}

func byPath(a, b File) int { return cmp.Compare(a.Path, b.Path) }

// keys returns the sorted keys of m.
func keys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// problem returns an error prefixed with its location: a configuration field, a fact, or a file and line of the plan.
func problem(where, format string, args ...any) error {
	return fmt.Errorf("%s: "+format, append([]any{where}, args...)...)
}
