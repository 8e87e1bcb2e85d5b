# What each group has got from earlier applies. Terraform cannot refer to a resource's previous value, so a parameter keeps it.

locals {
  applied_path = "/rekindle-terraform/${var.name}"

  applied = {
    for i, name in data.aws_ssm_parameters_by_path.applied.names :
    basename(name) => jsondecode(nonsensitive(data.aws_ssm_parameters_by_path.applied.values)[i])
  }

  # A change of these replaces a group's nodes.
  node_settings = { for name, group in local.launched : name => sha256(jsonencode([
    local.templates[name],
    filesha256("${path.module}/modules/templates/main.tf"),
    [for field in ["instance_types", "spot", "spot_max_price", "spot_strategy", "on_demand_base", "on_demand_percent"] : lookup(group, field, null)],
  ])) }

  # Each new version of a template starts a refresh, unless the group lacks that block. So the block is left out from a change of tags
  # until the next change of anything else.
  only_retagged = { for name in keys(local.launched) : name => alltrue([
    try(local.applied[name].settings, "") == local.node_settings[name],
    try(local.applied[name].only_retagged || local.applied[name].tags != sha256(jsonencode(local.tags)), false),
  ]) }
}

data "aws_ssm_parameters_by_path" "applied" {
  path            = local.applied_path
  with_decryption = false
}

resource "aws_ssm_parameter" "applied" {
  for_each = local.launched

  name        = "${local.applied_path}/${each.key}"
  description = "What the Terraform module has last given the group ${var.name}-${each.key}"
  type        = "String"
  tags        = local.tags

  insecure_value = jsonencode({
    amis          = chunklist(distinct(concat([local.group_amis[each.key]], try(local.applied[each.key].amis, []))), 10)[0]
    default_amis  = local.ami_ids
    longest_lock  = local.longest_lock
    own_role      = contains(keys(local.own_roles), "pool-${each.key}")
    profile       = local.instance_profiles[each.key]
    serves        = each.key == "master" && local.master_count > 0
    settings      = local.node_settings[each.key]
    tags          = sha256(jsonencode(local.tags))
    only_retagged = local.only_retagged[each.key]
  })

  lifecycle {
    precondition {
      condition     = !try(local.applied[each.key].own_role, false) || contains(keys(local.own_roles), "pool-${each.key}")
      error_message = "Without policy_arns, the role of the pool ${each.key} would be deleted under its nodes. Set policy_arns = {}, or replace the pool by one of another name."
    }

    precondition {
      condition     = try(local.applied[each.key].profile == local.instance_profiles[each.key] || local.applied["master"].amis[0] == local.group_amis["master"], true)
      error_message = "The pool ${each.key} gets another IAM role, which only new masters accept, and masters with a new AMI wait for the pools. Apply the role first, and then the AMI."
    }
  }

  # It changes before its group does. An apply that is interrupted then never leaves a changed group with its old parameter.
  depends_on = [aws_autoscaling_schedule.trial]
}
