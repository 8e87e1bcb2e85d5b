# Policies for people and pipelines, as `rekindle iam --for` prints them. The module attaches them to nobody.

resource "aws_iam_policy" "people" {
  for_each = toset(["viewer", "publisher", "auditor"])

  name   = "${var.name}-${each.key}"
  policy = jsonencode(local.policies[each.key])
  tags   = local.tags
}
