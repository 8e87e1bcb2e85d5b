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
	keptImage = flag.String("image", "", "keeps Packer's image for later runs, which then have that run's agent and architecture")
	debian13  = flag.Bool("debian-13", false, "on Debian 13; its kernel is 6.12, and SELinux is permissive, as on Amazon Linux")
	onArm64   = flag.Bool("arm64", false, "the minion is on arm64, and its master is not")
)

// makeBase makes what stands for a distribution's AMI. The store is put on it, because an upload over SSH is slow under emulation.
func makeBase(ctx context.Context, o cluster.Options) error {
	command := []string{"FS=xfs", "CLOUD_INIT=yes", "SIZE=8G"}
	if *debian13 {
		command = append(command, "SUITE=trixie", "SELINUX=yes")
	}
	if *onArm64 {
		command = append(command, "BASE_ARCH=arm64", "PACKAGES=busybox-static libseccomp-dev")
	}
	command = append(command, filepath.Join(o.Module, "machine/image/base.sh"), "base.raw", "id.pub")
	if err := emulated.Shell(ctx, o.Dir, `ssh-keygen -q -t ed25519 -N '' -f id; env "$@"`, command...); err != nil {
		return err
	}

	base := filepath.Join(o.Dir, "base.raw")
	if *onArm64 {
		tree := filepath.Join(o.Dir, "arm64")
		if err := emulated.Edit(ctx, base, `cp -a . "$1"`, tree); err != nil {
			return err
		}
		if err := cluster.PublishArm64(ctx, o, tree); err != nil {
			return err
		}
	}
	return emulated.Edit(ctx, base, `cp -r "$1" var/tmp/store`, o.Store())
}

// kind is what depends on the minion's architecture.
type kind struct {
	cluster.Options
	architecture, instanceType, uname string
}

func minionKind() kind {
	if *onArm64 {
		return kind{Options: options.Arm64(), architecture: "arm64", instanceType: "m6g.large", uname: "aarch64"}
	}
	return kind{Options: options, architecture: "x86_64", instanceType: "m5.large", uname: "x86_64"}
}

// packerBuild takes the repository, the agent, the version of Kubernetes, the image to make, and its architecture.
const packerBuild = `mkdir -p build/packer build/out/image/store; cd build
"$1/packer/readable.sh" packer
cp -r "$1/systemd" .
CHECKPOINT_DISABLE=1 packer build -color=false -only=rekindle.qemu.debian -var version=v1 -var "binary=$2" -var "kubernetes_version=$3" \
  -var "architecture=$5" -var 'roles=["minion"]' -var accelerator=tcg -var "base_image=$PWD/../base.raw" -var ssh_private_key_file=../id \
  -var 'store={debian="dir:///var/tmp/store", aws="", "aws-cn"="", "aws-us-gov"=""}' packer
mv out/image/packer/rekindle.qcow2 "$4"`

func image() string { return cmp.Or(*keptImage, filepath.Join(options.Dir, "minion.qcow2")) }

// buildImage runs Packer's build for QEMU, which provisions as the AMI's does.
func buildImage(ctx context.Context) error {
	if _, err := os.Stat(image()); err == nil {
		return nil
	}
	k := minionKind()
	return emulated.Shell(ctx, k.Dir, packerBuild, filepath.Dir(k.Module), k.Agent(), k.Versions.Kubernetes, image(), k.architecture)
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
