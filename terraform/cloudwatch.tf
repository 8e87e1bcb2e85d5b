# The log group that docs/guides/cloudwatch.md ships the nodes' logs to.

resource "aws_cloudwatch_log_group" "nodes" {
  count = var.cloudwatch_log_days == null ? 0 : 1

  name              = "/rekindle/${local.cluster}"
  retention_in_days = var.cloudwatch_log_days
  skip_destroy      = !var.force_destroy
  tags              = local.tags
}

resource "aws_iam_role_policy" "cloudwatch" {
  for_each = var.cloudwatch_log_days == null ? {} : local.roles

  name = "cloudwatch-logs"
  role = aws_iam_role.node[each.key].name
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect   = "Allow"
      Action   = ["logs:CreateLogStream", "logs:PutLogEvents"]
      Resource = "${aws_cloudwatch_log_group.nodes[0].arn}:log-stream:*"
    }]
  })
}
