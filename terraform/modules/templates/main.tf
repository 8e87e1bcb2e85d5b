# Launch templates. The cluster module makes those of a trial first, and those of its groups after the trial.

variable "name" {
  description = "The cluster module's name"
  type        = string
}

variable "templates" {
  description = "Their settings, by the last part of their names: see local.templates in the cluster module"
  type        = any
}

variable "tags" {
  description = "Tags for the templates, their instances and their volumes"
  type        = map(string)
}

locals {
  tags = { for name, template in var.templates : name => merge(var.tags, { Name = "${var.name}-${name}", "rekindle:role" = template.role }) }
}

resource "aws_launch_template" "this" {
  for_each = var.templates

  name                   = "${var.name}-${each.key}"
  image_id               = each.value.ami_id
  instance_type          = each.value.instance_type
  user_data              = base64encode(each.value.user_data)
  update_default_version = true
  tags                   = var.tags

  iam_instance_profile {
    name = each.value.instance_profile
  }

  dynamic "monitoring" {
    for_each = each.value.detailed_monitoring ? [true] : []

    content {
      enabled = true
    }
  }

  dynamic "placement" {
    for_each = setsubtract([each.value.tenancy], ["default"])

    content {
      tenancy = placement.value
    }
  }

  dynamic "capacity_reservation_specification" {
    for_each = each.value.capacity_reservation[*]
    iterator = reservation

    content {
      capacity_reservation_target {
        capacity_reservation_id                 = startswith(reservation.value, "cr-") ? reservation.value : null
        capacity_reservation_resource_group_arn = startswith(reservation.value, "cr-") ? null : reservation.value
      }
    }
  }

  metadata_options {
    http_endpoint               = "enabled"
    http_tokens                 = "required"
    http_put_response_hop_limit = 1 # keeps pods from the node's credentials
    instance_metadata_tags      = "enabled"
  }

  network_interfaces {
    device_index                = 0
    delete_on_termination       = true
    security_groups             = each.value.security_groups
    ipv4_prefix_count           = each.value.pod_prefixes > 0 ? each.value.pod_prefixes : null
    associate_public_ip_address = each.value.public_ip
  }

  dynamic "block_device_mappings" {
    for_each = each.value.volumes
    iterator = volume

    content {
      device_name = volume.value.device

      ebs {
        volume_type           = volume.value.type
        volume_size           = volume.value.size
        iops                  = volume.value.iops
        throughput            = volume.value.throughput
        encrypted             = true
        kms_key_id            = volume.value.kms_key_arn
        delete_on_termination = true

        volume_initialization_rate = lookup(volume.value, "initialization_rate", null)
      }
    }
  }

  tag_specifications {
    resource_type = "instance"
    tags = merge(local.tags[each.key], {
      for i, key in keys(each.value.labels) : "rekindle:label:${i}" => "${key}=${each.value.labels[key]}"
    })
  }

  tag_specifications {
    resource_type = "volume"
    tags          = local.tags[each.key]
  }
}

output "templates" {
  description = "Each template's ID and latest version"
  value       = { for name, made in aws_launch_template.this : name => { id = made.id, latest_version = made.latest_version } }
}
