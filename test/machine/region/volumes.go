package region

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"rekindle/test/fake/cloud"
)

// EtcdVolumeYAML is the setting with which masters use the volume of CreateEtcdVolume.
const EtcdVolumeYAML = `volumes: {ebs: [{tag: "rekindle:volume=etcd-main", path: /var/lib/etcd/main}]}` + "\n"

// CreateEtcdVolume creates a blank EBS volume for etcd. It is in the first zone, where a group of one launches all its instances.
func (r *Region) CreateEtcdVolume() cloud.Volume {
	return r.Cloud.CreateVolume(cloud.Volume{SizeGiB: 4, Tags: map[string]string{"rekindle:cluster": r.Name, "rekindle:volume": "etcd-main"}})
}

// disk is an EBS volume as a loop device. The agent finds, formats and mounts it as on EC2. The host's page cache survives a machine, so
// a reset loses no write that was not synced.
type disk struct {
	cloud.Volume
	loop   *os.File // the device goes away when this is closed and no machine has it mounted
	number int      // of the loop device
}

// loopMajor is the major device number of loop devices.
const loopMajor = 7

// newDisk makes a loop device on a sparse file without a name.
func newDisk(dir string, v cloud.Volume) (*disk, error) {
	backing, err := os.CreateTemp(dir, v.ID)
	if err != nil {
		return nil, err
	}
	defer backing.Close()
	if err := errors.Join(os.Remove(backing.Name()), backing.Truncate(int64(v.SizeGiB)<<30)); err != nil {
		return nil, err
	}
	control, err := os.Open("/dev/loop-control")
	if err != nil {
		return nil, err
	}
	defer control.Close()

	d := &disk{Volume: v}
	if d.number, err = unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE); err != nil {
		return nil, fmt.Errorf("a free loop device: %w", err)
	}
	if d.loop, err = os.OpenFile(fmt.Sprint("/dev/loop", d.number), os.O_RDWR, 0); err != nil {
		return nil, err
	}
	config := unix.LoopConfig{Fd: uint32(backing.Fd()), Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR}}
	if err := unix.IoctlLoopConfigure(int(d.loop.Fd()), &config); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", d.loop.Name(), err), d.loop.Close())
	}
	return d, nil
}

// plugScript shows a machine a disk as Nitro and udev do, in a /sys/block of its own. The size comes last, because the agent ignores a
// disk without one. Arguments: name, major number, minor number, serial number, sectors.
const plugScript = `set -e
[ "$(stat -f -c %T /sys/block)" = tmpfs ] || mount -t tmpfs -o mode=0755 tmpfs /sys/block
[ -e /dev/$1 ] || mknod /dev/$1 b $2 $3
mkdir -p /sys/block/$1/device /dev/disk/by-id
ln -sf ../../$1 /dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_$4
cd /sys/block/$1
echo $2:$3 >dev
echo Amazon Elastic Block Store >device/model
echo $4 >device/serial
echo $5 >size`

func (d *disk) name() string { return fmt.Sprintf("nvme%dn1", d.number+1) }

// plug shows a running machine a disk.
func (m *Machine) plug(d *disk) error {
	_, err := m.Run(m.ctx, "sh", "-c", plugScript, "sh",
		d.name(), fmt.Sprint(loopMajor), fmt.Sprint(d.number), strings.Replace(d.ID, "-", "", 1), fmt.Sprint(int64(d.SizeGiB)<<30/512))
	return err
}

// attached gives a machine its volume, now and at each later boot. It runs on the cloud's goroutine.
func (r *Region) attached(i *cloud.Instance, v cloud.Volume) {
	r.power(func(m *Machine) {
		if r.disks[v.ID] == nil {
			d, err := newDisk(r.Dir, v)
			if err != nil {
				r.errs = append(r.errs, fmt.Errorf("%s: %w", v.ID, err))
				return
			}
			r.disks[v.ID] = d
		}

		d := r.disks[v.ID]
		m.next(func() {
			m.disks = append(m.disks, d)
			if m.Leader() != 0 {
				_ = m.plug(d) // the machine may be ending; if not, its agent says that the disk is missing
			}
		})
	})(i)
}

// detached takes a volume from a machine that still exists.
func (r *Region) detached(i *cloud.Instance, v cloud.Volume) {
	r.power(func(m *Machine) {
		d := r.disks[v.ID]
		m.next(func() {
			m.disks = slices.DeleteFunc(m.disks, func(other *disk) bool { return other == d })
			if d != nil && m.Leader() != 0 && !m.Hung() {
				link := "/dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_" + strings.Replace(d.ID, "-", "", 1)
				_, _ = m.Run(m.ctx, "rm", "-rf", link, "/dev/"+d.name(), "/sys/block/"+d.name()) // the machine may be ending
			}
		})
	})(i)
}
