# Three masters in three zones, and a pool of each kind. The region and the credentials come from the environment.

provider "aws" {
  use_fips_endpoint = var.fips
}

module "vpc" {
  source = "../../modules/vpc"

  name         = var.name
  zones        = 3
  nat_gateways = 3
}

locals {
  xlarge = "${split(".", var.instance_type)[0]}.xlarge"

  arm64_pools = {
    for name, pool in { arm64 = { instance_types = ["m7g.large"], min_size = 0, max_size = 10 } } : name => pool if var.arm64_ami_id != ""
  }
}

module "cluster" {
  source = "../.."

  name          = var.name
  ami_id        = var.ami_id
  arm64_ami_id  = var.arm64_ami_id
  force_destroy = var.force_destroy
  fips          = var.fips
  vpc_id        = module.vpc.vpc_id
  subnet_ids    = module.vpc.private_subnet_ids

  masters                        = { count = 3, instance_type = local.xlarge }
  pod_prefixes                   = 7 # 92 pods on each node
  encrypt_secrets                = true
  audit_logs                     = true
  multi_region_keys              = true
  replica                        = var.replica
  replace_unhealthy_nodes        = true
  create_cluster_autoscaler_role = true

  # For `rekindle init --with ebs,load-balancers`.
  create_ebs_csi_driver_role           = true
  create_load_balancer_controller_role = true

  api_load_balancer   = { internal = true }
  api_cidr_blocks     = [module.vpc.cidr_block]
  create_private_zone = true

  pools = merge(local.arm64_pools, {
    general = { min_size = 3, max_size = 20, warm_pool_size = 2, instance_types = [var.instance_type] }

    batch = {
      instance_types = distinct([local.xlarge, "m6i.xlarge", "r6i.xlarge"])
      spot           = true
      min_size       = 0
      max_size       = 50
      labels         = { "example.com/pool" = "batch" }
      taints         = [{ key = "example.com/batch", effect = "NoSchedule" }]
    }

    ingress = {
      role           = "loadbalancer"
      instance_types = [var.instance_type]
      min_size       = 2
      subnet_ids     = module.vpc.public_subnet_ids
      elastic_ips    = true
      ingress        = [{ port = 80 }, { port = 443 }]
    }
  })
}
