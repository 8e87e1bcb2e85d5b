#!/bin/sh
# build.sh BASE DISK UPLOAD [STORE]: builds DISK from BASE, a disk made by base.sh. It runs UPLOAD's copy of packer/provision.sh in a
# chroot, as Packer does on a machine over SSH. STORE is a directory to fill the image from; without it, FROM must name a reachable store.
# All work happens on the disk's own file system, so the machine boots with the timestamps and inodes that bake records.
#
#   ROLES, FROM, REGION, INSTALL, IMPORT, KEEP: see packer/provision.sh
#   LAYER  a file that becomes /etc/rekindle/10-image.yaml
set -eu
base=$1 disk=$2 upload=$3 store=${4:-}
cp --sparse=always "$base" "$disk.part"
device=$(losetup --find --show --offset 1048576 "$disk.part")
root=$(mktemp -d)
finish() {
  umount -R "$root" 2>/dev/null || true
  losetup -d "$device"
  rmdir "$root"
}
trap finish EXIT
mount "$device" "$root"
mount -t proc proc "$root/proc"
mount -t sysfs -o ro sys "$root/sys"
mount -t tmpfs tmpfs "$root/run"
mount -t tmpfs tmpfs "$root/tmp"
mount --bind /dev "$root/dev"
[ -z "${LAYER:-}" ] || install -D -m 0644 "$LAYER" "$root/etc/rekindle/10-image.yaml"
mkdir "$root/tmp/rekindle"
cp -r "$upload/." "$root/tmp/rekindle"
if [ -n "$store" ]; then
  mkdir "$root/tmp/store"
  mount --bind -o ro "$store" "$root/tmp/store"
  FROM=dir:///tmp/store
  export FROM
fi
if [ "${INSTALL:-no}" = yes ]; then # the image's stub points to a resolver that is not running here
  mkdir -p "$root/run/systemd/resolve"
  cp /etc/resolv.conf "$root/run/systemd/resolve/stub-resolv.conf"
fi
INSTALL=${INSTALL:-no} chroot "$root" /bin/sh -c 'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin exec sh /tmp/rekindle/provision.sh'
[ -z "$store" ] || umount "$root/tmp/store"
umount "$root/tmp" "$root/run" "$root/dev" "$root/sys" "$root/proc" # fails as busy if the provisioner left a mount or a process
umount "$root"
e2fsck -pf "$device" >/dev/null || [ $? -le 1 ] # 1 means that errors were corrected
mv "$disk.part" "$disk"
