//go:build kubernetes

package minion

import (
	"cmp"
	"context"
	"flag"
	"os"
	"path/filepath"

	"rekindle/test/machine/emulated"
	"rekindle/test/machine/kubernetes/cluster"
)

var (
	keptImage = flag.String("image", "", "keeps Packer's image for later runs, which then have that run's agent")
	debian13  = flag.Bool("debian-13", false, "on Debian 13; its kernel is 6.12, and SELinux is permissive, as on Amazon Linux")
)

// makeBase makes what stands for a distribution's AMI. The store is put on it, because an upload over SSH is slow under emulation.
func makeBase(ctx context.Context, o cluster.Options) error {
	const script = `ssh-keygen -q -t ed25519 -N '' -f id; env $2 FS=xfs CLOUD_INIT=yes SIZE=8G "$1/machine/image/base.sh" base.raw id.pub`
	system := ""
	if *debian13 {
		system = "SUITE=trixie SELINUX=yes"
	}
	if err := emulated.Shell(ctx, o.Dir, script, o.Module, system); err != nil {
		return err
	}
	return emulated.Edit(ctx, filepath.Join(o.Dir, "base.raw"), `cp -r "$1" var/tmp/store`, o.Store())
}

// packerBuild takes the repository, the agent, the version of Kubernetes, and the image to make.
const packerBuild = `mkdir -p build/packer build/out/image/store; cd build
"$1/packer/readable.sh" packer
cp -r "$1/systemd" .
CHECKPOINT_DISABLE=1 packer build -color=false -only=rekindle.qemu.debian -var version=v1 -var "binary=$2" -var "kubernetes_version=$3" \
  -var 'roles=["minion"]' -var accelerator=tcg -var "base_image=$PWD/../base.raw" -var ssh_private_key_file=../id \
  -var 'store={debian="dir:///var/tmp/store", aws="", "aws-cn"="", "aws-us-gov"=""}' packer
mv out/image/packer/rekindle.qcow2 "$4"`

func image() string { return cmp.Or(*keptImage, filepath.Join(options.Dir, "minion.qcow2")) }

// buildImage runs Packer's build for QEMU, which provisions as the AMI's does.
func buildImage(ctx context.Context) error {
	if _, err := os.Stat(image()); err == nil {
		return nil
	}
	return emulated.Shell(ctx, options.Dir, packerBuild, filepath.Dir(options.Module), options.Binary, options.Versions.Kubernetes, image())
}

// newDisk returns an instance's disk. It differs from the image only in trusting the region's authority beside Amazon's.
func newDisk(ctx context.Context, authority string) (string, error) {
	disk := filepath.Join(options.Dir, "minion.raw")
	if err := emulated.Shell(ctx, "", `qemu-img convert -O raw "$1" "$2"`, image(), disk); err != nil {
		return "", err
	}
	if err := emulated.Edit(ctx, disk, `echo "$1" >>etc/ssl/certs/ca-certificates.crt`, authority); err != nil {
		return "", err
	}
	return emulated.Overlay(ctx, disk)
}
