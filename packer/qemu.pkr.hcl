# The same image for QEMU, from a Debian base built by test/machine/image/base.sh.
source "qemu" "debian" {
  iso_url              = var.base_image
  iso_checksum         = "none" # the base was just built locally
  disk_image           = true
  format               = "qcow2"
  disk_interface       = "virtio"
  net_device           = "virtio-net"
  accelerator          = var.accelerator
  qemu_binary          = var.architecture == "arm64" ? "qemu-system-aarch64" : "qemu-system-x86_64"
  machine_type         = var.architecture == "arm64" ? "virt,gic-version=3" : "q35"
  memory               = 2048
  cpus                 = 2
  headless             = true
  boot_wait            = "1s"
  communicator         = "ssh"
  ssh_username         = "root"
  ssh_private_key_file = var.ssh_private_key_file
  ssh_timeout          = "15m"
  shutdown_command     = "systemctl poweroff"
  shutdown_timeout     = "5m"
  output_directory     = var.output
  vm_name              = "rekindle.qcow2"

  # arm64 boots by Debian's UEFI firmware, and has no boot order for Packer to set.
  qemuargs = concat([["-serial", "file:${var.output}.console"]], var.architecture != "arm64" ? [["-cpu", "max"]] : [
    ["-cpu", "neoverse-n1"], ["-bios", "/usr/share/qemu-efi-aarch64/QEMU_EFI.fd"], ["-boot", "strict=off"],
  ])
}
