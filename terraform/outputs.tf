output "store" {
  description = "The store, for `rekindle publish` and the other commands"
  value       = local.store

  depends_on = [aws_s3_bucket_versioning.store]
}

output "api_endpoint" {
  description = "URL of the API's load balancer, if there is one"
  value       = local.api_balanced ? "https://${lower(aws_lb.api[0].dns_name)}:${local.api_port}" : null
}

output "aws_services" {
  description = "The services that nodes must reach, by the names of their VPC endpoints"
  value       = sort(concat(local.services, local.fips_services))
}

output "autoscaling_group_names" {
  description = "The Auto Scaling groups, by pool. The masters' is `master`"
  value = merge(
    { for group in aws_autoscaling_group.master : "master" => group.name },
    { for name, group in aws_autoscaling_group.pool : name => group.name },
  )
}

output "iam_role_arns" {
  description = "The nodes' IAM roles, by role. A pool's own is `pool-NAME`"
  value       = { for role, made in aws_iam_role.node : role => made.arn }
}

output "policy_arns" {
  description = "The IAM policies for [people and pipelines](../docs/guides/people.md): `viewer`, `publisher` and `auditor`"
  value       = { for job, policy in aws_iam_policy.people : job => policy.arn }
}

output "access_log_bucket" {
  description = "The bucket with the store's access log, if there is one"
  value       = one(aws_s3_bucket.access_log[*].bucket)
}

output "instance_profile_names" {
  description = "The nodes' instance profiles, by role. The AMI's builder can use that of `minion`"
  value       = { for role, made in aws_iam_instance_profile.node : role => made.name }
}

output "security_group_ids" {
  description = "The security groups `nodes`, which has all nodes, and `masters`"
  value       = { for name, group in aws_security_group.this : name => group.id }
}

output "kms_key_arns" {
  description = "The KMS keys `store`, for CAs and backups, and `secrets`, by their ARNs in their first region"
  value       = merge(local.key_arns, local.given_keys)
}

output "as_replica" {
  description = "The value of `replica` for the cluster whose standby this is"
  value       = { bucket_name = aws_s3_bucket_versioning.store.bucket, region = local.region }
}

output "replication_role_arn" {
  description = "The role that copies the store to `replica`, for Batch Replication"
  value       = one(aws_iam_role.replication[*].arn)
}

output "elastic_ips" {
  description = "The elastic IP addresses, by pool"
  value       = { for key, address in aws_eip.pool : split("/", key)[0] => address.public_ip... }
}

output "user_data" {
  description = "The user-data, by pool, for `rekindle diff --user-data` and `rekindle iam`"
  value       = local.user_data
}

output "cluster_autoscaler_role_arn" {
  description = "The cluster autoscaler's role, for `access.pods`"
  value       = one(aws_iam_role.autoscaler[*].arn)
}

output "karpenter_role_arn" {
  description = "Karpenter's role, for `access.pods`"
  value       = try(aws_iam_role.addon["karpenter"].arn, null)
}
