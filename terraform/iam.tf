# The nodes' IAM roles. generated/ has the statements that `rekindle iam` prints, by role and feature.

locals {
  # As in `rekindle iam`, a multi-Region key is allowed in every region.
  key_resources = { for name, arn in local.key_arns : name => replace(arn, "/:kms:[a-z0-9-]+:([0-9]+:key.mrk-)/", ":kms:*:$1") }

  policy_inputs = {
    partition   = local.partition
    bucket      = local.bucket
    cluster     = local.cluster
    store_key   = local.key_resources["store"]
    secrets_key = local.key_resources["secrets"]
    zone        = try(aws_route53_zone.private[0].zone_id, "")
    replica     = try(var.replica.bucket_name, "")
    address     = ""
    volume      = ""

    longest_lock = local.longest_lock + 1
  }

  policies_file = "${path.module}/generated/policies.json.tftpl"
  policies      = jsondecode(templatefile(local.policies_file, local.policy_inputs))
  key_policy = jsondecode(templatefile("${path.module}/generated/key.json.tftpl", {
    partition = local.partition
    account   = local.account
    master    = aws_iam_role.node["master"].name
  }))

  pod_role_arns = concat(var.pod_role_arns, aws_iam_role.autoscaler[*].arn, [for role in aws_iam_role.addon : role.arn])

  # `rekindle iam` allows the key for Secrets only while it is configured. Here it stays allowed, for the backups from that time.
  # Audit logs are always allowed, because cluster.yaml can turn them on too.
  master_features = compact([
    "base",
    "secrets",
    local.longest_lock > 0 ? "lock" : "audit",
    var.create_private_zone ? "zone" : "",
    var.replica != null ? "replica" : "",
    var.replace_unhealthy_nodes ? "replace" : "",
  ])

  statements = {
    master = flatten([
      [for feature in local.master_features : local.policies.master[feature]],
      [for statement in local.policies.master.pods : merge(statement, { Resource = local.pod_role_arns }) if length(local.pod_role_arns) > 0],
      [for volume in aws_ebs_volume.etcd :
        jsondecode(templatefile(local.policies_file, merge(local.policy_inputs, { volume = local.etcd_volume_name }))).master.volume
      ],
    ])
    minion = local.policies.minion.base
    loadbalancer = flatten([
      local.policies.loadbalancer.base,
      [for name in keys(local.address_pools) :
        jsondecode(templatefile(local.policies_file, merge(local.policy_inputs, { address = "${var.name}-${name}" }))).loadbalancer.address
      ],
    ])
  }

  # The IAM roles by the last part of their names, each with the role of its nodes.
  own_roles = { for name, pool in module.settings.pools : "pool-${name}" => pool.role if pool.policy_arns != null }
  roles     = merge({ for role in ["master", "minion", "loadbalancer"] : role => role }, local.own_roles)
  role_of   = { for name, group in local.groups : name => contains(keys(local.own_roles), "pool-${name}") ? "pool-${name}" : group.role }

  # A trial's node has the role minion, whichever pool it is like.
  mounting_roles = flatten([for name, group in local.groups : [local.role_of[name], group.role] if length(local.mounts[name]) > 0])

  instance_profiles = {
    for name, group in local.groups : name => coalesce(lookup(group, "instance_profile", null), aws_iam_instance_profile.node[local.role_of[name]].name)
  }

  joining_roles = distinct(concat(
    [for role in concat(["minion", "loadbalancer"], keys(local.own_roles)) : aws_iam_role.node[role].name],
    [for profile in data.aws_iam_instance_profile.given : profile.role_name],
  ))

  ec2_principal = local.partition == "aws-cn" ? "ec2.amazonaws.com.cn" : "ec2.amazonaws.com"
}

data "aws_iam_instance_profile" "given" {
  for_each = { for name, pool in module.settings.pools : name => pool.instance_profile if pool.instance_profile != null }

  name = each.value
}

resource "aws_iam_role" "node" {
  for_each = local.roles

  name                 = "${var.name}-${each.key}"
  permissions_boundary = var.permissions_boundary_arn
  tags                 = local.tags

  assume_role_policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Action    = "sts:AssumeRole"
      Principal = { Service = local.ec2_principal }
    }]
  })
}

resource "aws_iam_instance_profile" "node" {
  for_each = local.roles

  name = aws_iam_role.node[each.key].name
  role = aws_iam_role.node[each.key].name
  tags = local.tags
}

resource "aws_iam_role_policy" "node" {
  for_each = local.roles

  name = "rekindle"
  role = aws_iam_role.node[each.key].name
  policy = jsonencode({
    Version   = "2012-10-17"
    Statement = flatten([local.statements[each.value], [for statement in local.policies.minion.attached : statement if contains(local.mounting_roles, each.key)]])
  })
}

# AmazonSSMManagedInstanceCore would also let every minion read every parameter, the masters' secrets included.
resource "aws_iam_role_policy" "session_manager" {
  for_each = var.session_manager ? local.roles : {}

  name = "session-manager"
  role = aws_iam_role.node[each.key].name
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect = "Allow"
      Action = [
        "ssm:UpdateInstanceInformation",
        "ssmmessages:CreateControlChannel",
        "ssmmessages:CreateDataChannel",
        "ssmmessages:OpenControlChannel",
        "ssmmessages:OpenDataChannel",
      ]
      Resource = "*"
    }]
  })
}

resource "aws_iam_role_policy_attachment" "additional" {
  for_each = merge(concat(
    [for role, policies in var.additional_policy_arns : { for name, arn in policies : "${role}/${name}" => { role = role, arn = arn } }],
    [for group, settings in local.groups : {
      for name, arn in coalesce(settings.policy_arns, {}) : "groups/${group}/${name}" => { role = local.role_of[group], arn = arn }
    }],
  )...)

  role       = aws_iam_role.node[each.value.role].name
  policy_arn = each.value.arn
}
