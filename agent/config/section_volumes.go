package config

import (
	"cmp"
	"slices"
	"strings"
)

// Volumes configures the node's disks other than the root volume. See docs/guides/volumes.md.
type Volumes struct {
	// EBS lists volumes that the agent finds by their tags, attaches and mounts before it starts anything. They outlive the
	// instance.
	EBS []EBSVolume `yaml:"ebs,omitempty"`
	// Attached lists EBS volumes of the launch template, which end with the instance. A directory's content moves to its volume
	// before the first pod starts.
	Attached []AttachedVolume `yaml:"attached,omitempty"`
	// InstanceStore lists directories to put on the instance store, if there is one, such as `/var/lib/containerd` and
	// `/var/lib/kubelet`. Their content is lost when the instance stops.
	InstanceStore []string `yaml:"instanceStore,omitempty"`
}

// EBSVolume describes a volume that each node attaches and mounts for itself.
type EBSVolume struct {
	// Tag selects the volume by `KEY` or `KEY=VALUE`, such as `rekindle:volume=etcd-main`. The volume must also have a tag
	// that names the cluster, and be in the node's zone. Required.
	Tag string `yaml:"tag"`
	// Path is the mount point under `/var` or `/opt`, such as `/var/lib/etcd/main`. Nodes without etcd members ignore
	// volumes under `/var/lib/etcd`. Required.
	Path string `yaml:"path"`
	// FileSystem is the file system for a blank volume. When absent, it is `ext4`.
	FileSystem string `yaml:"fileSystem,omitempty" oneof:"ext4 xfs"`
}

// AttachedVolume describes a volume that an instance has from its launch.
type AttachedVolume struct {
	// Device is its name in the launch template, such as `/dev/sdf`. Required.
	Device string `yaml:"device"`
	// Path is the directory under `/var` or `/opt` that it holds, such as `/var/lib/containerd`. Required.
	Path string `yaml:"path"`
	// FileSystem is the file system for a blank volume. When absent, it is `ext4`.
	FileSystem string `yaml:"fileSystem,omitempty" oneof:"ext4 xfs"`
}

// deviceName matches the names that EC2 has for volumes other than the root volume.
var deviceName = lazyRegexp(`^/dev/(sd|xvd)[b-z]$`)

// mountPoint matches paths that the agent may write to and that have no characters special to systemd.
var mountPoint = lazyRegexp(`^/(var|opt)(/[A-Za-z0-9_][A-Za-z0-9._-]*)+$`)

// agentStateDir must be readable before anything is mounted.
const agentStateDir = "/var/lib/rekindle"

func (v *validator) volumes() {
	c := v.config.Volumes
	paths := slices.Clone(c.InstanceStore)
	for i, path := range c.InstanceStore {
		v.mountPoint(itemPath("volumes.instanceStore", i), path)
	}
	for i, e := range c.EBS {
		path := itemPath("volumes.ebs", i)
		v.mountPoint(path+".path", e.Path)
		key, _, _ := strings.Cut(e.Tag, "=")
		if key == "" || strings.ContainsAny(e.Tag, "*?\\") {
			v.fail(path+".tag", "not a tag: "+quote(e.Tag), "write KEY or KEY=VALUE: rekindle:volume=etcd-main")
		}
		for j, other := range c.EBS[:i] {
			if o, value, _ := strings.Cut(other.Tag, "="); o == key && (value == "" || e.Tag == key || other.Tag == e.Tag) {
				v.fail(path+".tag", "also matches the volumes of "+itemPath("volumes.ebs", j), "give the volumes of each path a value of their own: "+cmp.Or(key, "KEY")+"=VALUE")
			}
		}
		if slices.Contains(paths, e.Path) {
			v.fail(path+".path", quote(e.Path)+" is already used by another volume", "write another path")
		}
		paths = append(paths, e.Path)
	}
	v.unique("volumes.instanceStore", c.InstanceStore)
	v.attachedVolumes(paths)
}

// attachedVolumes checks volumes.attached. taken has the paths of the other volumes.
func (v *validator) attachedVolumes(taken []string) {
	for i, a := range v.config.Volumes.Attached {
		path := itemPath("volumes.attached", i)
		v.mountPoint(path+".path", a.Path)
		switch {
		case !deviceName.MatchString(a.Device):
			v.fail(path+".device", "not the device of a further volume: "+quote(a.Device), "write its name in the launch template: /dev/sdf")
		case strings.HasPrefix(a.Path+"/", "/var/lib/etcd/"): // the agent would copy the data of a member that runs
			v.fail(path+".path", "etcd's data does not move to an attached volume", "use volumes.ebs: see docs/guides/volumes.md")
		case slices.Contains(taken, a.Path) || slices.Contains(taken, a.Device):
			v.fail(path, "another volume has this path or this device", "write another one")
		}
		taken = append(taken, a.Path, a.Device)
	}
}

func (v *validator) mountPoint(path, text string) {
	if !mountPoint.MatchString(text) || strings.HasPrefix(text+"/", agentStateDir+"/") || strings.HasPrefix(agentStateDir, text+"/") {
		v.fail(path, "not a valid mount point: "+quote(text), "write a directory below /var or /opt, for instance /var/lib/etcd/main")
	}
}
