locals {
  group_settings = jsondecode(file("${path.module}/group_settings.json"))
  refresh        = local.group_settings.refresh

  launched_pools = { for name, pool in module.settings.pools : name => pool if local.launches }
  address_pools  = { for name, pool in module.settings.pools : name => pool if pool.elastic_ips }

  # The cluster autoscaler finds a group by these tags, and learns what its nodes would look like while it has none. EC2 refuses the keys
  # on instances, so they are not propagated.
  autoscaler_tags = { for name, pool in module.settings.pools : name => {
    for key, value in merge(
      {
        "enabled"                                            = "true"
        (local.cluster)                                      = "owned"
        "node-template/label/node-role.kubernetes.io/minion" = ""
        "node-template/resources/ephemeral-storage"          = "${pool.volume_size}Gi"
      },
      { for key, value in pool.labels : "node-template/label/${key}" => value },
      { for taint in pool.taints : "node-template/taint/${taint.key}" => "${taint.value}:${taint.effect}" },
    ) : "k8s.io/cluster-autoscaler/${key}" => value
    if pool.autoscaled && pool.role == "minion" && coalesce(pool.max_size, pool.min_size) > pool.min_size
  } }
}

resource "aws_autoscaling_group" "master" {
  count = local.launches ? 1 : 0

  name                = "${var.name}-master"
  vpc_zone_identifier = local.has_etcd_volume ? local.etcd_volume_subnet_ids : local.master_subnet_ids
  min_size            = local.master_count
  desired_capacity    = local.master_count
  max_size            = module.settings.masters.count + 1
  target_group_arns   = concat(aws_lb_target_group.api[*].arn, module.settings.masters.target_group_arns)

  max_instance_lifetime = module.settings.masters.max_instance_lifetime

  # A load balancer's verdict must not terminate masters: all API servers fail together while etcd waits for a quorum.
  # EC2's status checks always count, and AWS does not list them beside another type.
  health_check_type         = local.group_settings.health_checks[var.replace_unhealthy_nodes ? "replace" : "repair"]
  health_check_grace_period = local.group_settings.grace_period
  wait_for_capacity_timeout = "0"
  force_delete              = var.force_destroy # the last nodes could not be drained anyway

  timeouts {
    delete = "30m" # a drain may take ten minutes
  }

  launch_template {
    id      = module.templates.templates["master"].id
    version = module.templates.templates["master"].latest_version
  }

  dynamic "initial_lifecycle_hook" {
    for_each = local.lifecycle_hooks

    content {
      name                 = initial_lifecycle_hook.key
      lifecycle_transition = initial_lifecycle_hook.value.transition
      default_result       = initial_lifecycle_hook.value.result
      heartbeat_timeout    = initial_lifecycle_hook.value.timeout
    }
  }

  # An unhealthy master ends before its successor is ready, because that successor waits for its end. Without a policy, the account's
  # setting launchBeforeTerminate would reverse that. All masters but one stay, also when the group rebalances its zones.
  instance_maintenance_policy {
    min_healthy_percentage = floor(100 * max(0, module.settings.masters.count - 1) / max(1, module.settings.masters.count))
    max_healthy_percentage = 100
  }

  # One at a time: 110 % of up to ten instances is one more. The launch hook holds the old master until the new one has proved itself.
  # With etcd's volume the old master ends first, because the new one needs that volume.
  dynamic "instance_refresh" {
    for_each = local.only_retagged["master"] ? [] : [module.settings.masters.refresh]

    content {
      strategy = "Rolling"

      preferences {
        min_healthy_percentage = local.has_etcd_volume ? 0 : local.refresh.min_healthy
        max_healthy_percentage = local.has_etcd_volume ? 100 : local.refresh.max_healthy
        instance_warmup        = coalesce(instance_refresh.value.warmup_seconds, local.refresh.master_warmup)
        skip_matching          = true
      }
    }
  }

  dynamic "tag" {
    for_each = local.group_tags["master"]

    content {
      key                 = tag.key
      value               = tag.value
      propagate_at_launch = true
    }
  }

  lifecycle {
    ignore_changes = [initial_lifecycle_hook] # a change would replace the group: see hooks.tf

    precondition {
      condition     = !local.has_etcd_volume || length(local.etcd_volume_subnet_ids) > 0
      error_message = "The masters have no subnet in etcd_volume.zone. Name one of these zones: ${join(", ", data.aws_subnet.master[*].availability_zone)}."
    }
  }

  # Instances need these from their first second to their last.
  depends_on = [
    aws_ebs_volume.etcd,
    aws_iam_role_policy.node,
    aws_s3_bucket_object_lock_configuration.store,
    aws_s3_bucket_policy.store,
    aws_s3_bucket_versioning.store,
    aws_ssm_parameter.applied,
    aws_vpc_security_group_egress_rule.nodes,
    aws_vpc_security_group_ingress_rule.between_nodes,
  ]
}

resource "aws_autoscaling_group" "pool" {
  for_each = local.launched_pools

  name                      = "${var.name}-${each.key}"
  vpc_zone_identifier       = coalesce(each.value.subnet_ids, var.subnet_ids)
  min_size                  = local.pool_sizes[each.key].min
  max_size                  = local.pool_sizes[each.key].max
  target_group_arns         = each.value.target_group_arns
  capacity_rebalance        = each.value.capacity_rebalance
  max_instance_lifetime     = each.value.max_instance_lifetime
  wait_for_capacity_timeout = "0"
  force_delete              = var.force_destroy # the last nodes could not be drained anyway

  # The masters judge these nodes. The EBS check also counts pods' volumes, so one bad volume would end each node that it moves to.
  health_check_type         = local.group_settings.health_checks.repair
  health_check_grace_period = local.group_settings.grace_period

  timeouts {
    delete = "30m" # a drain may take ten minutes
  }

  dynamic "launch_template" {
    for_each = each.value.spot || length(each.value.instance_types) > 1 ? [] : [module.templates.templates[each.key]]

    content {
      id      = launch_template.value.id
      version = launch_template.value.latest_version
    }
  }

  dynamic "mixed_instances_policy" {
    for_each = each.value.spot || length(each.value.instance_types) > 1 ? [module.templates.templates[each.key]] : []

    content {
      instances_distribution {
        on_demand_percentage_above_base_capacity = each.value.spot ? each.value.on_demand_percent : 100
        on_demand_base_capacity                  = each.value.on_demand_base
        spot_allocation_strategy                 = each.value.spot_strategy
        spot_max_price                           = each.value.spot_max_price
      }

      launch_template {
        launch_template_specification {
          launch_template_id = mixed_instances_policy.value.id
          version            = mixed_instances_policy.value.latest_version
        }

        dynamic "override" {
          for_each = each.value.instance_types

          content {
            instance_type = override.value
          }
        }
      }
    }
  }

  dynamic "warm_pool" {
    for_each = each.value.warm_pool_size > 0 ? [each.value.warm_pool_size] : []

    content {
      pool_state                  = "Stopped"
      min_size                    = warm_pool.value
      max_group_prepared_capacity = warm_pool.value
    }
  }

  dynamic "initial_lifecycle_hook" {
    for_each = local.lifecycle_hooks

    content {
      name                 = initial_lifecycle_hook.key
      lifecycle_transition = initial_lifecycle_hook.value.transition
      default_result       = initial_lifecycle_hook.value.result
      heartbeat_timeout    = initial_lifecycle_hook.value.timeout
    }
  }

  dynamic "instance_refresh" {
    for_each = local.only_retagged[each.key] ? [] : [each.value.refresh]
    iterator = pace

    content {
      strategy = "Rolling"

      preferences {
        min_healthy_percentage = coalesce(pace.value.min_healthy_percent, local.refresh.min_healthy)
        max_healthy_percentage = coalesce(pace.value.max_healthy_percent, coalesce(pace.value.min_healthy_percent, 100) < 100 ? 100 : local.refresh.max_healthy)
        checkpoint_percentages = pace.value.checkpoints
        checkpoint_delay       = pace.value.checkpoint_seconds
        skip_matching          = true

        # A load balancer takes minutes to use a new target.
        instance_warmup = coalesce(pace.value.warmup_seconds, length(each.value.target_group_arns) > 0 ? 180 : local.refresh.pool_warmup)
      }
    }
  }

  dynamic "tag" {
    for_each = merge(local.group_tags[each.key], local.autoscaler_tags[each.key], { "rekindle:pool" = each.key })

    content {
      key                 = tag.key
      value               = tag.value
      propagate_at_launch = !strcontains(tag.key, "/")
    }
  }

  lifecycle {
    ignore_changes = [initial_lifecycle_hook] # a change would replace the group: see hooks.tf
  }

  depends_on = [aws_autoscaling_group.master] # nodes need masters to join, and to be drained
}

resource "aws_eip" "pool" {
  for_each = merge([
    for name, pool in local.address_pools : { for i in range(coalesce(pool.max_size, pool.min_size)) : "${name}/${i}" => name }
  ]...)

  domain = "vpc"
  tags   = merge(local.tags, { Name = "${var.name}-${each.value}", "rekindle:address" = "${var.name}-${each.value}" })
}
