#!/bin/sh
# base.sh DISK [PUBLIC-KEY]: builds a bootable Debian disk image without rekindle. It needs root, loop devices, debootstrap, mtools and
# syslinux. PUBLIC-KEY is authorized for root over SSH. Packer logs in with it, and bake removes it.
#
#   SUITE (bookworm)  MIRROR (debootstrap's default)  SIZE (7G)  CLOUD_INIT (no)  FS (ext4)  PACKAGES (extra packages)  CACHE (out/image)
#   SELINUX (no; with yes, it is permissive)  BASE_ARCH (amd64; arm64 needs qemu-user-static, and boots by UEFI)
set -eu
disk=$1 key=${2:-}
suite=${SUITE:-bookworm} mirror=${MIRROR:-} size=${SIZE:-7G} cache=${CACHE:-out/image} arch=${BASE_ARCH:-amd64}
packages=systemd-sysv,systemd-resolved,dbus,udev,kmod,linux-image-cloud-$arch,initramfs-tools,zstd
packages=$packages,iproute2,iptables,conntrack,ethtool,socat,ca-certificates,openssh-server,e2fsprogs,procps,netbase
more=${PACKAGES:-} fs=${FS:-ext4}
[ "$fs" != xfs ] || more="$more xfsprogs"
[ "${CLOUD_INIT:-no}" = no ] || more="$more cloud-init cloud-guest-utils"
security=
[ "${SELINUX:-no}" = no ] || more="$more selinux-policy-default policycoreutils selinux-utils dbus-broker" security="security=selinux loglevel=4"

# The packages' scripts run under emulation. The kernel may keep this registration, as it does when systemd loads that file.
if [ "$arch" = arm64 ]; then
  more="$more systemd-boot-efi" formats=/proc/sys/fs/binfmt_misc
  [ -e $formats/register ] || mount -t binfmt_misc none $formats
  [ -e $formats/qemu-aarch64 ] || cat /usr/lib/binfmt.d/qemu-aarch64.conf >$formats/register
fi

# Cache one plain Debian tree per package list; the later steps take seconds. Trees with extra packages build on the minimal one.
mkdir -p "$cache"
named() { echo "$cache/base-$(echo "$suite $mirror $packages $1" | sha256sum | cut -c1-12).tar"; }
pack() { # WORK TAR
  tar -C "$1" --numeric-owner --one-file-system --exclude="./var/cache/apt/archives/*.deb" -cf "$2.part" .
  mv "$2.part" "$2"
  rm -rf "$1"
}
tree=$(named "") full=$(named "$more")
if [ ! -f "$tree" ] && [ ! -f "$full" ]; then
  work=$(mktemp -d "$cache/debootstrap.XXXXXX")
  chmod 0755 "$work" # it becomes /
  debootstrap --arch="$arch" --variant=minbase --include="$packages" "$suite" "$work" ${mirror:+"$mirror"} >"$tree.log" 2>&1 ||
    { tail -5 "$tree.log" >&2; exit 1; }
  pack "$work" "$tree"
fi
if [ ! -f "$full" ]; then # apt resolves dependencies that debootstrap cannot
  work=$(mktemp -d "$cache/debootstrap.XXXXXX")
  tar -C "$work" --numeric-owner -xpf "$tree"
  cp --remove-destination /etc/resolv.conf "$work/etc/resolv.conf"
  mount -t proc proc "$work/proc"
  DEBIAN_FRONTEND=noninteractive chroot "$work" sh -c "apt-get update && apt-get install -y --no-install-recommends $more" >"$full.log" 2>&1 ||
    { umount "$work/proc"; tail -5 "$full.log" >&2; exit 1; }
  umount "$work/proc"
  pack "$work" "$full"
fi
tree=$full

# The disk has two partitions: the system, then the boot loader and kernel. The boot partition is built as a file, because
# kernels may refuse writes to a mounted device.
boot=96 # MiB
rm -f "$disk"
truncate -s "$size" "$disk"
end=$(($(stat -c %s "$disk") / 1048576 - boot))
if [ "$arch" = arm64 ]; then type=ef; else type=c; fi
printf 'start=2048, size=%d, type=83\nstart=%d, type=%s, bootable\n' $(((end - 1) * 2048)) $((end * 2048)) $type | sfdisk -q "$disk"
device=$(losetup --find --show --offset 1048576 --sizelimit $(((end - 1) * 1048576)) "$disk")
root=$(mktemp -d)
finish() {
  mountpoint -q "$root" && umount "$root"
  losetup -d "$device"
  rmdir "$root"
  rm -f "$disk.boot" "$disk.cfg"
}
trap finish EXIT
if [ "$fs" = xfs ]; then mkfs.xfs -q -L root "$device"; else mkfs.ext4 -q -L root -O ^64bit,^metadata_csum "$device"; fi
mount "$device" "$root"
tar -C "$root" --numeric-owner -xpf "$tree"

rm -rf "$root"/run/* # debootstrap's leftovers, which the mount on /run would hide at boot
echo "LABEL=root / $fs defaults,noatime 0 1" >"$root/etc/fstab"
echo localhost >"$root/etc/hostname"
: >"$root/etc/machine-id"
cat >"$root/etc/systemd/network/80-dhcp.network" <<'EOF'
[Match]
Name=en* eth*
[Network]
DHCP=yes
EOF
# Debian generates host keys when the package is installed, and cloud-init does so again. An image has none, so generate one when sshd
# starts. One is enough, and the other key types are slow under emulation.
mkdir -p "$root/etc/systemd/system/ssh.service.d"
cat >"$root/etc/systemd/system/ssh.service.d/host-keys.conf" <<'EOF'
[Service]
TimeoutStartSec=10min
ExecStartPre=
ExecStartPre=/bin/sh -c 'k=/etc/ssh/ssh_host_ed25519_key; [ -s $k ] || { rm -f $k; ssh-keygen -q -t ed25519 -N "" -f $k; }'
ExecStartPre=/usr/sbin/sshd -t
EOF
if [ -d "$root/etc/cloud/cloud.cfg.d" ]; then # otherwise cloud-init sets a locale, using a program that is not installed
  printf 'locale: false\nssh_genkeytypes: [ed25519]\n' >"$root/etc/cloud/cloud.cfg.d/90-image.cfg"
  # Unless the firmware names a cloud, it stays off. On arm64 it would try every metadata service, which Packer's QEMU passes to the host.
  echo 'policy: search,found=all,maybe=none,notfound=disabled' >"$root/etc/cloud/ds-identify.cfg"
fi
# Mask these unused mounts. On a slow machine, systemd 252 sometimes misses that they are mounted: "Mount process finished, but there is no
# mount".
for mount in dev-hugepages dev-mqueue sys-kernel-debug sys-kernel-tracing sys-kernel-config sys-fs-fuse-connections; do
  ln -s /dev/null "$root/etc/systemd/system/$mount.mount"
done
ln -sf /run/systemd/resolve/stub-resolv.conf "$root/etc/resolv.conf"
chroot "$root" systemctl -q enable systemd-networkd.service systemd-resolved.service ssh.service
[ "$arch" = arm64 ] || chroot "$root" systemctl -q enable serial-getty@ttyS0.service
if [ -n "$key" ]; then
  install -d -m 0700 "$root/root/.ssh"
  install -m 0600 "$key" "$root/root/.ssh/authorized_keys"
fi
if [ -n "$security" ]; then
  # Debian's policy confines containerd, its pods and the kubelet's helpers. Amazon's container-selinux leaves them unconfined.
  printf '(typepermissive %s)\n' dockerd_t spc_t container_t mount_t iptables_t >"$root/tmp/pods.cil"
  chroot "$root" sh -c 'semodule -n -i /tmp/pods.cil && rm /tmp/pods.cil && setfiles -m -F /etc/selinux/default/contexts/files/file_contexts /'
fi

truncate -s "${boot}M" "$disk.boot"
mkfs.vfat -n BOOT -h $((end * 2048)) "$disk.boot" >/dev/null
mcopy -i "$disk.boot" "$root/vmlinuz" ::vmlinuz
mcopy -i "$disk.boot" "$root/initrd.img" ::initrd.img
kernel="root=LABEL=root ro net.ifnames=0 $security"
if [ "$arch" = arm64 ]; then
  printf 'linux /vmlinuz\ninitrd /initrd.img\noptions %s console=ttyAMA0\n' "$kernel" >"$disk.cfg"
  mmd -i "$disk.boot" ::EFI ::EFI/BOOT ::loader ::loader/entries
  mcopy -i "$disk.boot" "$disk.cfg" ::loader/entries/linux.conf
  mcopy -i "$disk.boot" "$root/usr/lib/systemd/boot/efi/systemd-bootaa64.efi" ::EFI/BOOT/BOOTAA64.EFI
else
  # The CPUs of an emulated machine appear to disagree on the time. Without tsc=reliable, the kernel falls back to the board's clock. That
  # slows down Go programs, which read the time constantly. An emulated CPU does not speculate, so it needs no mitigations.
  cat >"$disk.cfg" <<EOF
DEFAULT linux
PROMPT 0
TIMEOUT 1
SERIAL 0 115200
LABEL linux
  LINUX vmlinuz
  INITRD initrd.img
  APPEND $kernel console=tty0 console=ttyS0,115200 tsc=reliable mitigations=off
EOF
  mcopy -i "$disk.boot" "$disk.cfg" ::syslinux.cfg
  syslinux --install "$disk.boot"
  dd if=/usr/lib/syslinux/mbr/mbr.bin of="$disk" conv=notrunc status=none
fi
dd if="$disk.boot" of="$disk" bs=1M seek="$end" conv=notrunc,sparse status=none
