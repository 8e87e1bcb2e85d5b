package volumes

import (
	"cmp"
	"context"
	"path"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"rekindle/agent/config"
	"rekindle/agent/volumes/disk"
)

// attachedDir has the mount points of the launch template's volumes, by device.
const attachedDir = "/var/lib/attached"

// attached moves a directory to a volume of the launch template. Only EC2 knows which of the kernel's disks has a device name.
func (m *Manager) attached(ctx context.Context, s Settings, v config.AttachedVolume) error {
	d := disk.Disk{Device: v.Device, FileSystem: cmp.Or(v.FileSystem, "ext4"), Path: path.Join(attachedDir, path.Base(v.Device)), Dirs: []string{v.Path}}
	return m.moveDirs(ctx, d, func(d *disk.Disk) (bool, error) {
		ctx, cancel := context.WithTimeout(ctx, s.UnitTimeout)
		defer cancel()
		out, err := s.Cloud.Clients.EC2().DescribeVolumes(ctx, &ec2.DescribeVolumesInput{Filters: []types.Filter{
			{Name: new("attachment.instance-id"), Values: []string{s.Cloud.Instance.ID}},
			{Name: new("attachment.device"), Values: []string{v.Device}},
		}})
		if err != nil {
			return false, explain(err)
		}
		if len(out.Volumes) == 0 {
			return false, missing("add the volume to the launch template, or remove it from volumes.attached", "this instance has no volume at %s", v.Device)
		}

		d.ID = aws.ToString(out.Volumes[0].VolumeId)
		return true, nil
	})
}
