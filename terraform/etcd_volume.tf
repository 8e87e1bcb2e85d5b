# The only master's volume for etcd. The agent finds it by its tag, and attaches it.

locals {
  has_etcd_volume  = module.settings.etcd_volume != null
  etcd_volume_name = join("", [for identity in terraform_data.etcd_volume : "etcd-main-${identity.id}"])

  master_subnet_ids      = coalesce(module.settings.masters.subnet_ids, var.subnet_ids)
  etcd_volume_subnet_ids = [for subnet in data.aws_subnet.master : subnet.id if subnet.availability_zone == try(module.settings.etcd_volume.zone, "")]
}

data "aws_subnet" "master" {
  count = local.has_etcd_volume ? length(local.master_subnet_ids) : 0

  id = local.master_subnet_ids[count.index]
}

# Each volume has a tag of its own, so no master takes an earlier volume that could not be deleted. A new tag also replaces the master.
resource "terraform_data" "etcd_volume" {
  count = local.has_etcd_volume ? 1 : 0

  triggers_replace = [module.settings.etcd_volume.zone, module.settings.etcd_volume.kms_key_arn]
}

# Terraform forces create_before_destroy on all that this depends on. So it does not refer to module.settings.masters, which may name your subnets.
resource "aws_ebs_volume" "etcd" {
  count = local.has_etcd_volume ? 1 : 0

  availability_zone = module.settings.etcd_volume.zone
  type              = "gp3"
  size              = module.settings.etcd_volume.size
  iops              = module.settings.etcd_volume.iops
  throughput        = module.settings.etcd_volume.throughput
  encrypted         = true
  kms_key_id        = module.settings.etcd_volume.kms_key_arn
  tags              = merge(local.tags, { Name = "${var.name}-etcd-main", "rekindle:volume" = local.etcd_volume_name })

  timeouts {
    delete = "30m" # EC2 refuses until the instance refresh has ended the master that uses it
  }

  lifecycle {
    create_before_destroy = true # the group changes first, also when the volume is only removed
    replace_triggered_by  = [terraform_data.etcd_volume[count.index]]
    ignore_changes        = [kms_key_id] # EC2 returns an alias as the key's ARN
  }
}
