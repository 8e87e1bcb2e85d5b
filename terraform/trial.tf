# One minion tries a new AMI before any group gets it. Its agent holds the launch hook until the soak has passed, and Terraform waits for
# that. Each AMI in use has such a group. It stays empty if the AMI needs no trial.

locals {
  trial        = local.group_settings.trial
  soak_minutes = coalesce(module.settings.ami_trial.soak_minutes, local.trial.soak_minutes)

  # A trial needs the API, so the first launch has none. Nor has the way back to an AMI that a group has had.
  has_api    = try(local.applied["master"].serves, false) && local.master_count > 0
  tried_amis = flatten([for group in local.applied : group.amis])

  # These follow from the variables alone, so that they are known in every plan.
  trial_amis = toset(module.settings.ami_trial.enabled && local.launches ? compact(concat(values(local.ami_ids), [for group in local.groups : group.ami_id])) : [])

  # A trial's node is like those of the first pool of minions with the AMI, or else of the first other group. An AMI that no group has is not tried.
  by_preference = concat([for name, group in local.launched : name if group.role == "minion"], keys(local.launched))
  trial_users   = { for ami in local.trial_amis : ami => [for name in local.by_preference : name if local.group_amis[name] == ami] }
  trial_models  = { for ami, users in local.trial_users : ami => concat(users, ["master"])[0] }
  trial_pools   = { for ami, model in local.trial_models : ami => local.groups[model].role == "minion" ? [model] : [] }

  trial_layers = { for ami, pools in local.trial_pools : ami => concat(
    length(pools) > 0 ? local.layers[pools[0]] : compact([yamlencode(merge(local.common_config, { role = "minion", lifecycle = local.hooks })), var.config]),
    [yamlencode({ node = { taints = [{ key = local.trial.taint, effect = "NoSchedule" }] } })],
  ) }
}

module "trial_templates" {
  source = "./modules/templates"

  name = var.name
  tags = local.tags

  templates = { for ami, model in local.trial_models : "trial-${ami}" => merge(local.templates[model], {
    role             = "minion"
    user_data        = join("\n", concat(local.mime_head, flatten([for layer in local.trial_layers[ami] : [local.mime_part, layer]]), local.mime_tail))
    instance_profile = aws_iam_instance_profile.node["minion"].name # the masters may not know a new pool's role yet
    security_groups  = concat([aws_security_group.this["nodes"].id], local.groups[model].security_group_ids)
  }) }
}

# An AMI that has had no group gets its trial with the first one.
resource "terraform_data" "trial" {
  for_each = local.trial_amis

  input = length(local.trial_users[each.key]) > 0
}

resource "aws_autoscaling_group" "trial" {
  for_each = local.trial_amis

  name                      = "${var.name}-trial-${each.key}"
  vpc_zone_identifier       = coalesce(local.groups[local.trial_models[each.key]].subnet_ids, var.subnet_ids)
  min_size                  = local.has_api && length(local.trial_users[each.key]) > 0 && !contains(local.tried_amis, each.key) ? 1 : 0
  max_size                  = 1
  wait_for_capacity_timeout = "${local.soak_minutes + 15}m"
  force_delete              = true # its node has only DaemonSets

  launch_template {
    id      = module.trial_templates.templates["trial-${each.key}"].id
    version = "$Latest"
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

  dynamic "tag" {
    for_each = merge(
      local.tags,
      { "rekindle:role" = "minion", (local.trial.tag) = "${local.soak_minutes}m" },
      { for pool in local.trial_pools[each.key] : "rekindle:pool" => pool },
    )

    content {
      key                 = tag.key
      value               = tag.value
      propagate_at_launch = true
    }
  }

  lifecycle {
    ignore_changes       = [min_size, initial_lifecycle_hook]
    replace_triggered_by = [terraform_data.trial[each.key]]
  }

  depends_on = [aws_iam_role_policy.node, aws_vpc_security_group_egress_rule.nodes, aws_vpc_security_group_ingress_rule.between_nodes]
}

# This exists once the trial has passed, and ends its node. Auto Scaling would delete an action that runs only once.
resource "aws_autoscaling_schedule" "trial" {
  for_each = local.trial_amis

  scheduled_action_name  = "end-the-trial-of-${each.key}"
  autoscaling_group_name = aws_autoscaling_group.trial[each.key].name
  recurrence             = "*/5 * * * *"
  min_size               = 0
  max_size               = 1
  desired_capacity       = 0

  lifecycle {
    replace_triggered_by = [terraform_data.trial[each.key]]
  }
}
