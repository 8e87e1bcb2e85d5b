# Three masters in a VPC without any way to the internet. The region and the credentials come from the environment.

provider "aws" {
  use_fips_endpoint = var.fips
}

module "vpc" {
  source = "../../modules/vpc"

  name         = var.name
  zones        = 3
  nat_gateways = 0
  endpoints    = module.cluster.aws_services
}

module "cluster" {
  source = "../.."

  name          = var.name
  ami_id        = var.ami_id
  force_destroy = var.force_destroy
  fips          = var.fips
  vpc_id        = module.vpc.vpc_id
  subnet_ids    = module.vpc.private_subnet_ids

  services_without_fips   = var.services_without_fips
  replace_unhealthy_nodes = var.replace_unhealthy_nodes

  masters               = { count = 3, instance_type = var.instance_type }
  encrypt_secrets       = true
  create_karpenter_role = true
  api_cidr_blocks       = [module.vpc.cidr_block]

  pools = {
    general = { min_size = 2, instance_types = [var.instance_type] }
  }
}
