package convert

import (
	"slices"
	"strings"

	"rekindle/agent/config"
	"rekindle/agent/store/storekey"
	"rekindle/internal/human"
	"rekindle/operator/directory/lint"
)

var securePort = apiServer.section.at("extraArgs.secure-port")

const (
	byAgent  = "the agent sets it"
	auditLog = "/var/log/kubernetes/audit.log"
)

// flag converts one flag. f is the field that it comes from.
func (c *converter) flag(of component, f *field, name string, values ...string) {
	value := strings.Join(values, ",")
	managed, same := of.managed.judge(name, value)
	switch {
	case same:
		c.skip(f, byAgent)
	case managed:
		c.person(f, "new nodes have another value: if you need this one, set "+of.section.String()+".extraArgs."+name+", and bring its files")
	case placeholder.MatchString(value):
		c.person(f, fillIn)
	case of.name != "kubelet" && c.clusterFlag(of, f, name, values):
	case !slices.Contains(lint.Flags(of.name), name):
		c.person(f, of.name+" has no flag --"+name+" in the versions that masters run: look for its successor in Kubernetes' release notes")
	case strings.HasPrefix(value, "/") && lint.NamesFile(name):
		c.fileFlag(of, f, name, value)
	case len(values) > 1 && of.name != "kubelet":
		c.set(f, of.section.at("repeatedArgs").key(name), values)
	default:
		c.set(f, of.section.at("extraArgs").key(name), value)
	}
}

// clusterFlag converts the flags that are settings of the whole cluster here, and reports whether the flag is one.
func (c *converter) clusterFlag(of component, f *field, name string, values []string) bool {
	items := strings.Split(strings.Join(values, ","), ",")
	switch of.name + " " + name {
	case "kube-apiserver service-cluster-ip-range", "kube-controller-manager service-cluster-ip-range":
		c.set(f, at("kubernetes.serviceCIDRs"), items)
	case "kube-controller-manager cluster-cidr":
		c.set(f, at("kubernetes.podCIDRs"), items)
	case "kube-apiserver service-account-issuer":
		c.set(f, at("kubernetes.serviceAccountIssuers"), values)
	case "kube-apiserver encryption-provider-config", "kube-apiserver experimental-encryption-provider-config":
		c.encryption(f)
	case "kube-apiserver enable-admission-plugins", "kube-apiserver admission-control":
		c.admissionPlugins(f, items)
	case "kube-apiserver etcd-servers-overrides":
		c.otherEtcds(f, items)
	case "kube-apiserver anonymous-auth":
		if items[0] != "false" {
			c.person(f, "only the health endpoints allow anonymous requests: set the flag in extraArgs if a client needs more")
		}
		c.skip(f, "only the health endpoints allow anonymous requests")
	case "kube-apiserver authorization-mode":
		return c.authorization(f, items)
	default:
		return false
	}
	return true
}

// authorization reports whether it has claimed the flag. One with further modes is carried over like any other.
func (c *converter) authorization(f *field, modes []string) bool {
	switch {
	case !slices.Contains(modes, "RBAC"):
		c.person(f, "masters use RBAC: switch the old cluster to it first")
	case !slices.ContainsFunc(modes, func(mode string) bool { return mode != "RBAC" && mode != "Node" }):
		c.skip(f, "masters use Node and RBAC")
	}
	return f.claimed
}

// otherEtcds converts the list of resources that are kept outside the main etcd.
func (c *converter) otherEtcds(f *field, overrides []string) {
	if slices.ContainsFunc(overrides, func(o string) bool { return o != "/events#https://127.0.0.1:4002" }) {
		c.person(f, "masters neither join nor back up that etcd: move its resources into the main one first, or keep it running and set "+
			"the flag in kubernetes.apiServer.extraArgs")
	}
	c.skip(f, byAgent)
}

func (c *converter) encryption(f *field) {
	c.set(f, at("kubernetes.encryptionConfig"), "s3:"+storekey.EncryptionConfig)
	c.todo("Secrets", "`rekindle pki import` must store the old EncryptionConfiguration: from kOps' state store it does, and otherwise "+
		"give it --encryption-config FILE. A KMS plugin of your own also needs staticPods, and a mount for its socket")
}

func (c *converter) admissionPlugins(f *field, names []string) {
	names = slices.DeleteFunc(names, func(name string) bool {
		return name == "NodeRestriction" || slices.Contains(config.DefaultAdmissionPlugins, name)
	})
	switch {
	case slices.Contains(names, "PodSecurityPolicy"), slices.Contains(names, "PersistentVolumeLabel"), slices.Contains(names, "Initializers"):
		c.person(f, "it has plugins that Kubernetes has removed: put those that remain after the upgrades into kubernetes.admissionPlugins")
	case len(names) == 0:
		c.skip(f, "these plugins are on anyway")
	default:
		c.set(f, at("kubernetes.admissionPlugins"), names)
	}
}

// fileFlag converts a flag that names a file. The new nodes have the file only if the input has its content.
func (c *converter) fileFlag(of component, f *field, name, file string) {
	known := slices.ContainsFunc(c.settings, func(s setting) bool {
		entry, ok := s.value.(map[string]any)
		return ok && s.place[len(s.place)-1] == "files" && entry["path"] == file
	})
	switch {
	case name == "audit-log-path" && file == auditLog:
		c.skip(f, sameHere)
	case name == "audit-log-path":
		c.person(f, "the audit log is "+auditLog+": tell the program that ships it")
	case !known:
		c.person(f, "it names a file on the old nodes: bring that with `files`, and set the flag in "+of.section.String()+".extraArgs"+
			human.When(of.name != "kubelet", " and the file in its mounts"))
	default:
		c.set(f, of.section.at("extraArgs").key(name), file)
		if of.name != "kubelet" && !strings.HasPrefix(file, "/etc/kubernetes/pki/") {
			c.implyItem(of.section.at("mounts"), map[string]any{"path": file})
		}
	}
}

// extraArgs converts kubeadm's flags: a mapping up to v1beta3, and a list of names and values from v1beta4.
func (c *converter) extraArgs(f *field, convert func(f *field, name string, values ...string)) {
	for _, arg := range f.entries() {
		convert(arg, arg.key, arg.String())
	}

	byName := map[string][]*field{}
	for _, arg := range f.items() {
		byName[arg.get("name").String()] = append(byName[arg.get("name").String()], arg)
	}
	for _, arg := range f.items() {
		name := arg.get("name").String()
		if name == "" || byName[name][0] != arg {
			continue
		}
		var values []string
		for _, same := range byName[name] {
			values = append(values, same.get("value").String())
			same.rename(f.path + "." + name)
			if same != arg { // the first stands for all
				same.claim()
			}
		}
		convert(arg, name, values...)
	}
	if f != nil && f.isEmpty() {
		c.skip(f, "it is empty")
	}
}

// flagsOf returns a function that converts a component's flags.
func (c *converter) flagsOf(of component) func(*field, string, ...string) {
	return func(f *field, name string, values ...string) { c.flag(of, f, name, values...) }
}
