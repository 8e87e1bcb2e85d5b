# Roles for the add-ons of `rekindle init --with`. The masters assume them: see access.pods in cluster.yaml.
# Each policy in policies/ lets its controller change only what it has made for this cluster. The load balancer controller
# may also change the inbound rules of the nodes' security groups.

locals {
  pod_trust = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Action    = ["sts:AssumeRole", "sts:TagSession"]
      Principal = { AWS = aws_iam_role.node["master"].arn }
    }]
  })

  addons = toset(compact([
    var.create_ebs_csi_driver_role ? "ebs-csi-driver" : "",
    var.create_karpenter_role ? "karpenter" : "",
    var.create_load_balancer_controller_role ? "load-balancer-controller" : "",
  ]))
}

resource "aws_iam_role" "addon" {
  for_each = local.addons

  name                 = "${var.name}-${each.key}"
  assume_role_policy   = local.pod_trust
  permissions_boundary = var.permissions_boundary_arn
  tags                 = local.tags
}

resource "aws_iam_role_policy" "addon" {
  for_each = local.addons

  name = each.key
  role = aws_iam_role.addon[each.key].name
  policy = jsonencode(jsondecode(templatefile("${path.module}/policies/${each.key}.json.tftpl", {
    partition     = local.partition
    region        = local.region
    account       = local.account
    cluster       = local.cluster
    vpc           = var.vpc_id
    nodes_group   = aws_security_group.this["nodes"].arn
    minion_role   = aws_iam_role.node["minion"].arn
    ec2_principal = local.ec2_principal
  })))
}

# The tags below cannot depend on a trial: Terraform would force create_before_destroy on all that the trial depends on. So they move to a
# new AMI only in the apply after its trial.
locals {
  karpenter_amis = { for architecture, ami in local.ami_ids :
    architecture => contains(local.tried_amis, ami) ? ami : try(local.applied["master"].default_amis[architecture], ami)
  }
}

check "karpenter_has_the_ami" {
  assert {
    condition     = !var.tag_amis_for_karpenter || !local.launches || local.karpenter_amis == local.ami_ids
    error_message = "Karpenter's nodes keep their AMI until the new one has passed its trial. Apply again afterwards."
  }
}

# Karpenter finds the pools' AMIs by these tags, so a new ami_id replaces its nodes too. Only this account sees them.
resource "aws_ec2_tag" "karpenter_ami" {
  for_each = toset(var.tag_amis_for_karpenter && local.launches ? ["x86_64", "arm64"] : [])

  resource_id = local.karpenter_amis[each.key]
  key         = "rekindle:karpenter:${local.cluster}:${each.key}"
  value       = "true"

  lifecycle {
    create_before_destroy = true
  }
}

moved {
  from = aws_iam_role.karpenter[0]
  to   = aws_iam_role.addon["karpenter"]
}

moved {
  from = aws_iam_role_policy.karpenter[0]
  to   = aws_iam_role_policy.addon["karpenter"]
}
