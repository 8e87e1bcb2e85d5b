package facts

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// modelEBS is the NVMe model of an EBS volume; instance store reports "Amazon EC2 NVMe Instance Storage".
const modelEBS = "Amazon Elastic Block Store"

// virtualDisks are name prefixes of /sys/block entries that are not real disks.
var virtualDisks = []string{"loop", "ram", "zram", "dm-", "md", "sr", "fd", "nbd"}

// Disks reads /sys/block, ordered by name.
func (s System) Disks() ([]Disk, error) {
	entries, err := os.ReadDir(s.sys("block"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil // a container without sysfs
	}
	if err != nil {
		return nil, fmt.Errorf("disks: %w", err)
	}
	mounts, err := os.ReadFile(s.proc("self/mountinfo"))
	if err != nil {
		return nil, fmt.Errorf("disks: %w", err)
	}
	mounted := parseMountinfo(mounts)
	var disks []Disk
	for _, e := range entries {
		name := e.Name()
		if slices.ContainsFunc(virtualDisks, func(p string) bool { return strings.HasPrefix(name, p) }) {
			continue
		}
		if d, ok := s.disk(name, mounted); ok {
			disks = append(disks, d)
		}
	}
	return disks, nil
}

// disk reads one disk. It returns false if the disk has no size (a card reader, or a volume being detached).
func (s System) disk(name string, mounted map[string][]string) (Disk, bool) {
	dir := filepath.Join(s.sys("block"), name)
	sectors, err := strconv.ParseInt(attribute(dir, "size"), 10, 54)
	if err != nil || sectors == 0 {
		return Disk{}, false
	}
	d := Disk{
		Name:       name,
		Path:       "/dev/" + name,
		Bytes:      sectors * 512, // sysfs always counts 512-byte sectors
		Model:      attribute(dir, "device/model"),
		Serial:     cmp.Or(attribute(dir, "device/serial"), attribute(dir, "serial")), // NVMe, virtio
		Rotational: attribute(dir, "queue/rotational") == "1",
		Mounts:     slices.Clone(mounted[attribute(dir, "dev")]),
	}
	if d.Model == modelEBS {
		d.VolumeID = volumeID(d.Serial)
	}
	partitions, _ := filepath.Glob(filepath.Join(dir, name+"*", "partition")) // fails only for a malformed pattern
	for _, p := range partitions {
		part := filepath.Dir(p)
		d.Partitions = append(d.Partitions, filepath.Base(part))
		d.Mounts = append(d.Mounts, mounted[attribute(part, "dev")]...)
	}
	slices.Sort(d.Partitions)
	return d, true
}

// volumeID returns "vol-0123456789abcdef0" for the serial "vol0123456789abcdef0".
func volumeID(serial string) string {
	hex, ok := strings.CutPrefix(serial, "vol")
	if !ok || hex == "" {
		return ""
	}
	return "vol-" + strings.TrimPrefix(hex, "-")
}

// attribute returns a sysfs value without the padding that NVMe adds, or "".
func attribute(dir, name string) string {
	data, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(data))
}

// parseMountinfo maps device numbers ("259:1") to where they are mounted, in the order of /proc/self/mountinfo.
// It leaves out bind mounts of a part of a file system. It skips odd lines, where procfs would fail the boot for one pod's CIFS share.
func parseMountinfo(data []byte) map[string][]string {
	mounted := map[string][]string{}
	for line := range strings.Lines(string(data)) {
		fields := strings.Fields(line) // id, parent, major:minor, root, mount point, ...
		if len(fields) < 7 || fields[3] != "/" || !slices.Contains(fields[6:], "-") {
			continue
		}
		point := unescapeMount(fields[4])
		if !slices.Contains(mounted[fields[2]], point) {
			mounted[fields[2]] = append(mounted[fields[2]], point)
		}
	}
	return mounted
}

// unescapeMount resolves the octal escapes of space, tab, newline and backslash.
func unescapeMount(s string) string {
	return strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace(s)
}
