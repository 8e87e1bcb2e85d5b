package convert

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// What every gp3 volume has. The throughput is in MiB/s.
const (
	baseIOPS       = 3000
	baseThroughput = 125
)

func (c *converter) kopsVolume(spec *field, g *group, name string) {
	c.volume(spec.get("rootVolumeSize"), g, name)
	if kind := spec.get("rootVolumeType"); slices.Contains([]string{"gp2", "io1", "io2"}, kind.String()) {
		c.textVariable(kind, name+".volume_type", &g.VolumeType)
	}
	g.IOPS, g.Throughput = c.kopsSpeed(g.VolumeType, spec.get("rootVolumeIops"), spec.get("rootVolumeThroughput"), name+".volume_")
	if spec.get("rootVolumeEncryption").isTrue() { // otherwise kOps ignores the key
		c.textVariable(spec.get("rootVolumeEncryptionKey"), name+".volume_kms_key_arn", &g.VolumeKey)
	}

	c.skipUsual(spec, usual{
		"rootVolumeType": "gp3", "rootVolumeEncryption": "true", "rootVolumeOptimization": "false", "rootVolumeDeleteOnTermination": "true",
		"rootVolumeIops": "", "rootVolumeThroughput": "", "rootVolumeEncryptionKey": "",
	}, "the root volume is encrypted, and deleted with its instance: see volume_* in "+name)
}

// kopsSpeed returns the settings that a volume of this type takes. prefix begins the names of their variables.
func (c *converter) kopsSpeed(kind string, iops, throughput *field, prefix string) (operations, mebibytes *int) {
	if strings.HasPrefix(kind, "io") {
		return cmp.Or(c.countVariable(iops, prefix+"iops"), new(100)), nil // kOps' default
	}
	if cmp.Or(kind, "gp3") != "gp3" {
		return nil, nil
	}

	if n, _ := iops.count(); n >= baseIOPS {
		operations = c.countVariable(iops, prefix+"iops")
	}
	if n, _ := throughput.count(); n >= baseThroughput {
		mebibytes = c.countVariable(throughput, prefix+"throughput")
	}
	return operations, mebibytes
}

// The devices, mount points and types that the module takes.
var (
	volumeDevice = regexp.MustCompile(`^/dev/(sd|xvd)[b-z]$`)
	volumePath   = regexp.MustCompile(`^/(var|opt)(/\w[\w.-]*)+$`)
	volumeType   = regexp.MustCompile(`^(gp2|gp3|io1|io2|sc1|st1|)$`)
)

// kopsFurtherVolumes converts volumes and volumeMounts. A mount may have the kernel's name for its device, which is certain only if the
// group has one volume.
func (c *converter) kopsFurtherVolumes(spec *field, g *group, name string) {
	name += ".volumes"
	for _, item := range spec.get("volumes").items() {
		_, hasSize := item.get("size").count()
		if !hasSize || !volumeDevice.MatchString(item.get("device").String()) || !volumeType.MatchString(item.get("type").String()) {
			continue
		}
		v := volume{Size: c.countVariable(item.get("size"), name)}
		c.textVariable(item.get("device"), name, &v.Device)
		c.textVariable(item.get("type"), name, &v.Type)
		c.textVariable(item.get("key"), name, &v.Key)
		v.IOPS, v.Throughput = c.kopsSpeed(v.Type, item.get("iops"), item.get("throughput"), name+".")
		c.skipUsual(item, usual{"encrypted": "true", "deleteOnTermination": "true"}, "volumes are encrypted, and deleted with their instance")
		g.Volumes = append(g.Volumes, v)
	}

	mounts := spec.get("volumeMounts").items()
	for _, mount := range mounts {
		at := slices.IndexFunc(g.Volumes, func(v volume) bool { return v.Device == mount.get("device").String() })
		if at < 0 && len(g.Volumes) == 1 && len(mounts) == 1 {
			c.person(mount.get("device"), "check that this is "+g.Volumes[0].Device+", which gets the mount")
			at = 0
		}
		if at >= 0 && volumePath.MatchString(mount.get("path").String()) {
			c.variable(mount.get("device"), name)
			c.textVariable(mount.get("path"), name, &g.Volumes[at].Path)
		}
		if kind := mount.get("filesystem"); at >= 0 && slices.Contains([]string{"ext4", "xfs"}, kind.String()) {
			c.textVariable(kind, name, &g.Volumes[at].FileSystem)
		}
	}

	const todo = ": a volume has a device from /dev/sdb to /dev/sdz, a size, a current type, ext4 or xfs, and a path below /var or /opt"
	c.personRest(spec.get("volumes"), "see "+name+todo)
	c.personRest(spec.get("volumeMounts"), "see "+name+todo)
}
