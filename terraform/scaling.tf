# The cluster autoscaler's role. The masters assume it: see access.pods in cluster.yaml.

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
