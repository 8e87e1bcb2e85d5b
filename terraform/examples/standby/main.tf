# The second region of the example production. Keep its state apart, and outside the first region: you apply it while that one is down.

provider "aws" {
  use_fips_endpoint = var.fips
}

module "vpc" {
  source = "../../modules/vpc"

  name         = "${var.name}-${var.suffix}"
  zones        = 3
  nat_gateways = 1
}

module "cluster" {
  source = "../.."

  name          = "${var.name}-${var.suffix}" # IAM roles have one name in all regions
  cluster_name  = var.name
  ami_id        = var.ami_id
  force_destroy = var.force_destroy
  fips          = var.fips
  vpc_id        = module.vpc.vpc_id
  subnet_ids    = module.vpc.private_subnet_ids

  kms_key_arns = var.kms_key_arns
  replica      = var.replica
  standby      = var.stage == "standby"

  # As in the first region.
  pod_prefixes            = 7 # 92 pods on each node
  encrypt_secrets         = true
  replace_unhealthy_nodes = var.replace_unhealthy_nodes

  create_ebs_csi_driver_role           = true
  create_load_balancer_controller_role = true

  masters = { count = var.stage == "active" ? 3 : 0, instance_type = "${split(".", var.instance_type)[0]}.xlarge" }
  pools = {
    general = { min_size = var.stage == "active" ? 3 : 0, instance_types = [var.instance_type] }
  }
}

# A second operator may repeat the failover's first step after the last one is done.
data "aws_instances" "masters" {
  count = var.stage == "detached" ? 1 : 0

  instance_tags        = { "aws:autoscaling:groupName" = "${var.name}-${var.suffix}-master" }
  instance_state_names = ["pending", "running"]

  lifecycle {
    postcondition {
      condition     = length(self.ids) == 0
      error_message = "Masters run here, and this stage would end them: set stage to active. To shut the cluster down, scale their group to zero first."
    }
  }
}
