# Terraform drops an attribute that an object's type lacks, and says nothing. So the cluster module takes its objects without a type, and
# passes each one here twice: to get its type, and as it was written.

locals {
  groups = merge({ masters = var.masters }, { for name, pool in var.pools : "pools.${name}" => pool })

  typed = merge(local.groups, { ami_trial = var.ami_trial, api_load_balancer = var.api_load_balancer, etcd_volume = var.etcd_volume, proxy = var.proxy, sleep_schedule = var.sleep_schedule })
}

variable "as_written" {
  description = "The objects by their places, such as pools.batch"
  type        = any
}

locals {
  # Each object as written, beside its typed form. Those of a group may have objects, and lists of objects.
  pairs = flatten([for place, written in var.as_written : [
    [{ place = place, written = try(keys(written), []), known = try(keys(local.typed[place]), []) }],
    [{ place = "${place}.refresh", written = try(keys(written.refresh), []), known = try(keys(local.typed[place].refresh), []) }],
    [for list in ["ingress", "taints", "volumes"] : [
      for i, item in try([for item in written[list] : item], []) :
      { place = "${place}.${list}[${i}]", written = try(keys(item), []), known = try(keys(local.typed[place][list][0]), keys(item), []) }
    ]],
  ]])

  faults = flatten([
    [for pair in local.pairs : [for key in setsubtract(pair.written, pair.known) : "${pair.place}.${key} is unknown: docs/reference/terraform.md lists the attributes."]],
    [for place, group in local.groups : [for fault, holds in {
      "ami_id is an ID such as ami-0123456789abcdef0"                                            = can(regex("^ami-[0-9a-f]{8,17}$", coalesce(group.ami_id, "ami-00000000")))
      "tenancy is default, dedicated or host"                                                    = contains(["default", "dedicated", "host"], group.tenancy)
      "capacity_reservation is an ID such as cr-0123456789abcdef0, or the ARN of a group"        = can(regex("^(cr-|arn:)", coalesce(group.capacity_reservation, "cr-")))
      "max_instance_lifetime is 0, or from 86400 to 31536000 seconds"                            = group.max_instance_lifetime == 0 || group.max_instance_lifetime >= 86400 && group.max_instance_lifetime <= 31536000
      "volume_type is gp2, gp3, io1 or io2"                                                      = contains(["gp2", "gp3", "io1", "io2"], group.volume_type)
      "volumes have different devices, from /dev/sdb to /dev/sdz or from /dev/xvdb to /dev/xvdz" = length(group.volumes) == length(distinct(flatten([for volume in group.volumes : regexall("^/dev/(?:sd|xvd)([b-z])$", volume.device)])))
      "volumes have the type gp2, gp3, io1, io2, sc1 or st1"                                     = alltrue([for volume in group.volumes : contains(["gp2", "gp3", "io1", "io2", "sc1", "st1"], volume.type)])
      "volumes have the file_system ext4 or xfs"                                                 = alltrue([for volume in group.volumes : contains(["ext4", "xfs"], volume.file_system)])
      "volumes have different paths"                                                             = length(compact(group.volumes[*].path)) == length(distinct(compact(group.volumes[*].path)))
      "a volume's path is like /var/lib/containerd: below /var or /opt, without a final slash, and apart from /var/lib/etcd and /var/lib/rekindle" = alltrue([
        for path in compact(group.volumes[*].path) :
        can(regex("^/(var|opt)(/\\w[\\w.-]*)+$", path)) && !can(regex("^/var/lib($|/(etcd|rekindle)($|/))", path))
      ])
      "volumes of the types io1 and io2 need iops, only they and gp3 take iops, and only gp3 takes a throughput" = alltrue([
        for volume in concat([{ type = group.volume_type, iops = group.volume_iops, throughput = group.volume_throughput }], [for volume in group.volumes : volume]) :
        volume.type == "gp3" || volume.throughput == null && (volume.iops != null) == startswith(volume.type, "io")
      ])
    } : "${place}: ${fault}." if !holds]],
  ])
}

# A variable's validation also runs in `validate`, and a precondition does not.
variable "checked" {
  type    = bool
  default = true

  validation {
    condition     = var.checked && length(local.faults) == 0
    error_message = join("\n", local.faults)
  }
}

output "ami_trial" {
  value = var.ami_trial
}

output "api_load_balancer" {
  value = var.api_load_balancer
}

output "etcd_volume" {
  value = var.etcd_volume
}

output "masters" {
  value = var.masters
}

output "pools" {
  value = var.pools
}

output "proxy" {
  value = var.proxy
}

output "sleep_schedule" {
  value = var.sleep_schedule
}
