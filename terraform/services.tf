# The AWS services that nodes call, by the names of their VPC endpoints.

locals {
  services = compact(concat(
    ["autoscaling", "ec2", "ecr.api", "ecr.dkr", "s3", "sts"],
    [var.encrypt_secrets ? "kms" : "", var.create_private_zone ? "route53" : ""],
    [var.create_load_balancer_controller_role ? "elasticloadbalancing" : ""],
    [var.cloudwatch_log_days != null ? "logs" : ""],
    var.session_manager ? ["ssm", "ssmmessages"] : [],
  ))

  has_fips_endpoints = can(regex("^(us|ca)-", local.region))

  # With fips, the agent calls these services under other host names. In GovCloud, the ordinary names of the rest are FIPS endpoints.
  renamed_by_fips = concat(["kms", "s3"], local.partition == "aws-us-gov" ? [] : ["autoscaling", "ec2", "route53", "ssm", "sts"])
  fips_services   = [for name in setintersection(local.services, local.renamed_by_fips) : "${name}-fips" if var.fips && !contains(var.services_without_fips, name)]

  ordinary_endpoints = { for name in var.services_without_fips : name => "https://${name}.${local.region}.${data.aws_partition.current.dns_suffix}" if var.fips }
}
