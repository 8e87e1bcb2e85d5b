# Roles for the pods that add and remove nodes. The masters assume them: see access.pods in cluster.yaml.

locals {
  pod_trust = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Action    = ["sts:AssumeRole", "sts:TagSession"]
      Principal = { AWS = aws_iam_role.node["master"].arn }
    }]
  })

  ec2_arn = "arn:${local.partition}:ec2:${local.region}"

  # Karpenter puts both tags on all that it creates.
  karpenter_made = { for source in ["RequestTag", "ResourceTag"] : source => {
    StringEquals = { "aws:${source}/kubernetes.io/cluster/${local.cluster}" = "owned" }
    StringLike   = { "aws:${source}/karpenter.sh/nodepool" = "*" }
  } }
  karpenter_kinds = [
    for kind in ["fleet", "instance", "launch-template", "network-interface", "spot-instances-request", "volume"] : "${local.ec2_arn}:*:${kind}/*"
  ]
}

resource "aws_iam_role" "autoscaler" {
  count = var.create_cluster_autoscaler_role ? 1 : 0

  name                 = "${var.name}-cluster-autoscaler"
  assume_role_policy   = local.pod_trust
  permissions_boundary = var.permissions_boundary_arn
  tags                 = local.tags
}

resource "aws_iam_role_policy" "autoscaler" {
  count = var.create_cluster_autoscaler_role ? 1 : 0

  name = "cluster-autoscaler"
  role = aws_iam_role.autoscaler[0].name
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [
      {
        Effect = "Allow"
        Action = [
          "autoscaling:DescribeAutoScalingGroups",
          "autoscaling:DescribeAutoScalingInstances",
          "autoscaling:DescribeLaunchConfigurations",
          "autoscaling:DescribeScalingActivities",
          "autoscaling:DescribeTags",
          "ec2:DescribeImages",
          "ec2:DescribeInstanceTypes",
          "ec2:DescribeLaunchTemplateVersions",
          "ec2:GetInstanceTypesFromInstanceRequirements",
        ]
        Resource = "*"
      },
      {
        Effect    = "Allow"
        Action    = ["autoscaling:SetDesiredCapacity", "autoscaling:TerminateInstanceInAutoScalingGroup"]
        Resource  = "*"
        Condition = { StringEquals = { "aws:ResourceTag/k8s.io/cluster-autoscaler/${local.cluster}" = "owned" } }
      },
    ]
  })
}

resource "aws_iam_role" "karpenter" {
  count = var.create_karpenter_role ? 1 : 0

  name                 = "${var.name}-karpenter"
  assume_role_policy   = local.pod_trust
  permissions_boundary = var.permissions_boundary_arn
  tags                 = local.tags
}

# Karpenter may launch only minions, with their instance profile, and end only what it has launched.
resource "aws_iam_role_policy" "karpenter" {
  count = var.create_karpenter_role ? 1 : 0

  name = "karpenter"
  role = aws_iam_role.karpenter[0].name
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [
      {
        Effect = "Allow"
        Action = [
          "ec2:DescribeAvailabilityZones",
          "ec2:DescribeCapacityReservations",
          "ec2:DescribeImages",
          "ec2:DescribeInstances",
          "ec2:DescribeInstanceStatus",
          "ec2:DescribeInstanceTypeOfferings",
          "ec2:DescribeInstanceTypes",
          "ec2:DescribeLaunchTemplates",
          "ec2:DescribePlacementGroups",
          "ec2:DescribeSecurityGroups",
          "ec2:DescribeSpotPriceHistory",
          "ec2:DescribeSubnets",
          "iam:ListInstanceProfiles",
          "pricing:GetProducts",
        ]
        Resource = "*"
      },
      {
        Effect = "Allow"
        Action = ["ec2:CreateFleet", "ec2:RunInstances"]
        Resource = [
          "${local.ec2_arn}::image/*",
          "${local.ec2_arn}::snapshot/*",
          "${local.ec2_arn}:*:subnet/*",
          aws_security_group.this["nodes"].arn,
        ]
      },
      {
        Effect    = "Allow"
        Action    = ["ec2:CreateFleet", "ec2:CreateLaunchTemplate", "ec2:RunInstances"]
        Resource  = local.karpenter_kinds
        Condition = local.karpenter_made.RequestTag
      },
      {
        Effect    = "Allow"
        Action    = "ec2:CreateTags"
        Resource  = local.karpenter_kinds
        Condition = { StringEquals = { "ec2:CreateAction" = ["CreateFleet", "CreateLaunchTemplate", "RunInstances"] } }
      },
      {
        Effect    = "Allow"
        Action    = ["ec2:CreateFleet", "ec2:DeleteLaunchTemplate", "ec2:RunInstances"]
        Resource  = "${local.ec2_arn}:*:launch-template/*"
        Condition = local.karpenter_made.ResourceTag
      },
      {
        Effect    = "Allow"
        Action    = "ec2:TerminateInstances"
        Resource  = "${local.ec2_arn}:*:instance/*"
        Condition = local.karpenter_made.ResourceTag
      },
      {
        Effect   = "Allow"
        Action   = "ec2:CreateTags"
        Resource = "${local.ec2_arn}:*:instance/*"
        Condition = merge(local.karpenter_made.ResourceTag, {
          "ForAllValues:StringEquals" = { "aws:TagKeys" = ["Name", "eks:eks-cluster-name", "karpenter.sh/nodeclaim"] }
        })
      },
      {
        Effect   = "Allow"
        Action   = "iam:GetInstanceProfile"
        Resource = "arn:${local.partition}:iam::${local.account}:instance-profile/*"
      },
      {
        Effect    = "Allow"
        Action    = "iam:PassRole"
        Resource  = aws_iam_role.node["minion"].arn
        Condition = { StringEquals = { "iam:PassedToService" = local.ec2_principal } }
      },
    ]
  })
}
