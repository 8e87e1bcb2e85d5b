package bake

import (
	"rekindle/agent/apply"
	"rekindle/agent/images"
)

// rule describes files that must not be in an image.
type rule struct {
	Paths []string // path.Match patterns, matched per element; "**" matches every file below, but no directory
	Skip  []string // matching paths that are allowed
	Why   string
	// Empty truncates the file instead of removing it.
	Empty bool
	// Node marks a node's identity or data. Bake fails instead of removing it.
	Node bool
	// Booted skips the rule when the image is the running machine.
	Booted bool
	// Regular matches only regular files, not links.
	Regular bool
}

// homes are the patterns for home directories.
var homes = []string{"/root", "/home/*"}

func inHomes(names ...string) (paths []string) {
	for _, home := range homes {
		for _, name := range names {
			paths = append(paths, home+"/"+name)
		}
	}
	return paths
}

// rules are evaluated in order.
var rules = []rule{
	{
		Paths: []string{"/var/lib/etcd/*", "/var/lib/etcd-events/*"}, Node: true,
		Why: "etcd's data: every instance would be the same member",
	}, {
		Paths: []string{"/etc/kubernetes/pki/*.key", "/etc/kubernetes/pki/*/*.key", "/var/lib/kubelet/pki/*", "/etc/kubernetes/*.conf",
			"/var/lib/rekindle/pki/*"}, Node: true,
		Why: "a node's keys: anyone who can launch the image would have them",
	}, {
		// Empty rather than "uninitialized", which makes the first boot apply presets. On Debian those enable every unit.
		Paths: []string{"/etc/machine-id"}, Empty: true,
		Why: "the machine's id: journals, leases and node names would collide",
	}, {
		Paths: []string{"/var/lib/dbus/machine-id"}, Regular: true,
		Why: "a copy of the machine's id",
	}, {
		Paths: []string{"/etc/ssh/ssh_host_*_key", "/etc/ssh/ssh_host_*_key.pub"},
		Why:   "SSH host keys: each instance could pose as every other",
	}, {
		Paths: []string{"/var/lib/cloud/*", "/etc/netplan/50-cloud-init.yaml", "/etc/network/interfaces.d/50-cloud-init",
			"/etc/systemd/network/10-cloud-init-*", "/etc/NetworkManager/system-connections/cloud-init-*",
			"/etc/sudoers.d/90-cloud-init-users"},
		Why: "cloud-init's state: it would mistake each instance for the one that was baked",
	}, {
		Paths: append(inHomes(".aws", ".docker", ".kube", ".netrc", ".git-credentials", ".config/gh", ".config/gcloud", ".gnupg",
			".ssh/id_*", ".ssh/known_hosts", ".minisign"), "/var/lib/kubelet/config.json"),
		Why: "credentials",
	}, {
		Paths: inHomes(".ssh/authorized_keys", ".ssh/authorized_keys2"),
		Why:   "SSH keys that would grant access to every instance",
	}, {
		Paths: inHomes(".*_history", ".lesshst", ".viminfo", ".wget-hsts"),
		Why:   "command history from baking",
	}, {
		Paths: []string{"/var/lib/rekindle/*", "/var/lib/rekindle/cache/manifest.kept"}, Skip: []string{"/var/lib/rekindle/cache", images.Dir, images.RecordPath, apply.RecordPath, apply.OriginalsPath, "/var/lib/rekindle/pki"},
		Why: "the agent's state from an earlier boot",
	}, {
		Paths: []string{"/var/lib/amazon/ssm/*"},
		Why:   "the registration of another instance",
	}, {
		Paths: []string{"/var/lib/systemd/random-seed", "/boot/efi/loader/random-seed", "/var/lib/systemd/credential.secret",
			"/var/lib/urandom/random-seed"},
		Why: "a seed or secret that every instance would share",
	}, {
		Paths: []string{"/var/lib/dhcp/*", "/var/lib/dhclient/*", "/var/lib/dhcpcd/*", "/var/lib/NetworkManager/*.lease",
			"/var/lib/NetworkManager/secret_key"},
		Why: "DHCP leases and keys of another instance",
	}, {
		Paths: []string{"/var/log/journal/*", "/var/log/**", "/var/crash/*", "/var/lib/systemd/coredump/*", "/var/lib/systemd/pstore/*"},
		Why:   "logs of another machine",
	}, {
		Paths: []string{"/var/cache/apt/archives/*.deb", "/var/cache/apt/archives/partial/*", "/var/cache/apt/*.bin", "/var/lib/apt/lists/*",
			"/var/cache/dnf/*", "/var/cache/yum/*", "/var/lib/dnf/history.*", "/var/cache/debconf/*-old", "/var/lib/dpkg/*-old",
			"/var/cache/ldconfig/aux-cache", "/etc/*-"},
		Why: "caches that no instance needs",
	}, {
		Paths: []string{"/run/*"}, Booted: true,
		Why: "runtime state from baking",
	}, {
		Paths: []string{"/tmp/*", "/var/tmp/*"},
		Why:   "temporary files",
	},
}
