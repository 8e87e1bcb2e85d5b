data "aws_partition" "current" {}
data "aws_region" "current" {}
data "aws_caller_identity" "current" {}

locals {
  partition = data.aws_partition.current.partition
  region    = data.aws_region.current.region
  account   = data.aws_caller_identity.current.account_id

  cluster = coalesce(var.cluster_name, var.name)
  tags    = merge(var.tags, { "rekindle:cluster" = local.cluster })
}

module "settings" {
  source = "./modules/settings"

  ami_trial         = var.ami_trial
  api_load_balancer = var.api_load_balancer
  etcd_volume       = var.etcd_volume
  masters           = var.masters
  pools             = var.pools
  proxy             = var.proxy
  sleep_schedule    = var.sleep_schedule

  as_written = merge(
    { ami_trial = var.ami_trial, api_load_balancer = var.api_load_balancer, etcd_volume = var.etcd_volume, masters = var.masters, proxy = var.proxy },
    { sleep_schedule = var.sleep_schedule },
    { for name, pool in var.pools : "pools.${name}" => pool },
  )
}

# Destroying begins with this resource, because it depends on all that holds the cluster together. If its command fails, the rest stays.
# `prevent_destroy` cannot depend on a variable.
resource "terraform_data" "protection" {
  input = var.force_destroy ? "exit 0" : "echo To delete the cluster and its backups, apply force_destroy = true first. && exit 1"

  provisioner "local-exec" {
    when    = destroy
    command = self.input
  }

  depends_on = [
    aws_autoscaling_group.master,
    aws_autoscaling_group.pool,
    aws_autoscaling_lifecycle_hook.this,
    aws_autoscaling_schedule.trial,
    aws_autoscaling_schedule.wake,
    aws_cloudwatch_log_group.nodes,
    aws_ebs_volume.etcd,
    aws_ec2_tag.karpenter_ami,
    aws_eip.pool,
    aws_iam_instance_profile.node,
    aws_iam_policy.people,
    aws_iam_role_policy.addon,
    aws_iam_role_policy.autoscaler,
    aws_iam_role_policy.cloudwatch,
    aws_iam_role_policy.node,
    aws_iam_role_policy.session_manager,
    aws_iam_role_policy_attachment.additional,
    aws_kms_alias.this,
    aws_lb_listener.api,
    aws_route53_zone.private,
    aws_s3_bucket_lifecycle_configuration.access_log,
    aws_s3_bucket_lifecycle_configuration.store,
    aws_s3_bucket_logging.store,
    aws_s3_bucket_policy.store,
    aws_s3_bucket_replication_configuration.store,
    aws_s3_bucket_versioning.store,
    aws_s3_object.no_standby,
    aws_ssm_parameter.applied,
    aws_vpc_security_group_egress_rule.api,
    aws_vpc_security_group_egress_rule.nodes,
    aws_vpc_security_group_ingress_rule.api,
    aws_vpc_security_group_ingress_rule.api_load_balancer,
    aws_vpc_security_group_ingress_rule.between_nodes,
    aws_vpc_security_group_ingress_rule.opened,
    aws_vpc_security_group_ingress_rule.pods,
    aws_vpc_security_group_ingress_rule.pool,
  ]
}
