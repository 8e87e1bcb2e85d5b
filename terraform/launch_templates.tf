locals {
  launches = var.ami_id != ""

  # The masters, with the fields of a pool that a launch template needs, and the pools.
  groups = merge(module.settings.pools, {
    master = merge(module.settings.masters, {
      role           = "master"
      instance_types = tolist([module.settings.masters.instance_type])
      labels         = tomap({})
      elastic_ips    = false
    })
  })

  launched = { for name, group in local.groups : name => group if local.launches }

  architectures = { for type, found in data.aws_ec2_instance_type.this : type => contains(found.supported_architectures, "arm64") ? "arm64" : "x86_64" }
  ami_ids       = { x86_64 = var.ami_id, arm64 = var.arm64_ami_id != "" ? var.arm64_ami_id : var.ami_id }
  group_amis    = { for name, group in local.launched : name => coalesce(group.ami_id, local.ami_ids[local.architectures[group.instance_types[0]]]) }

  # All that a launch template has, but for the variable tags.
  templates = { for name, group in local.launched : name => {
    role                 = group.role
    ami_id               = data.aws_ami.this[name].id
    instance_type        = group.instance_types[0]
    instance_profile     = local.instance_profiles[name]
    user_data            = local.user_data[name]
    labels               = group.labels
    detailed_monitoring  = group.detailed_monitoring
    tenancy              = group.tenancy
    capacity_reservation = group.capacity_reservation
    pod_prefixes         = var.pod_prefixes
    public_ip            = group.elastic_ips ? true : group.public_ip # to reach EC2 before it has its elastic IP address

    security_groups = concat(
      [aws_security_group.this["nodes"].id, name == "master" ? aws_security_group.this["masters"].id : aws_security_group.pool[name].id],
      group.security_group_ids,
    )

    volumes = concat([{
      device              = data.aws_ami.this[name].root_device_name
      type                = group.volume_type
      size                = group.volume_size
      iops                = group.volume_iops
      throughput          = group.volume_throughput
      kms_key_arn         = group.volume_kms_key_arn
      initialization_rate = group.volume_initialization_rate
    }], [for volume in group.volumes : volume])
  } }

  group_tags = { for name, group in local.groups : name => merge(local.tags, {
    Name            = "${var.name}-${name}"
    "rekindle:role" = group.role
  }) }
}

data "aws_ec2_instance_type" "this" {
  for_each = toset(flatten([for group in local.launched : group.instance_types]))

  instance_type = each.key
}

data "aws_ami" "this" {
  for_each = local.launched

  include_deprecated = true

  filter {
    name   = "image-id"
    values = [local.group_amis[each.key]]
  }

  lifecycle {
    precondition {
      condition = alltrue([
        for type in each.value.instance_types : data.aws_ec2_instance_type.this[type].maximum_ipv4_addresses_per_interface > var.pod_prefixes
      ])
      error_message = "An instance type of ${each.key} cannot have ${var.pod_prefixes} prefixes: lower pod_prefixes, or take a larger type."
    }

    postcondition {
      condition     = alltrue([for type in each.value.instance_types : local.architectures[type] == self.architecture])
      error_message = "The AMI of ${each.key} is for ${self.architecture}, and one of its instance types is not. Set arm64_ami_id or the group's ami_id, and give each pool types of one architecture."
    }
  }
}

module "templates" {
  source = "./modules/templates"

  name      = var.name
  templates = local.templates
  tags      = local.tags

  depends_on = [aws_autoscaling_schedule.trial] # nothing changes until a new AMI has passed
}

moved {
  from = aws_launch_template.this
  to   = module.templates.aws_launch_template.this
}
