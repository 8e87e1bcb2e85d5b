# One master and two minions in one zone. The region and the credentials come from the environment.

module "vpc" {
  source = "../../modules/vpc"

  name         = var.name
  zones        = 1
  nat_gateways = 1
}

module "cluster" {
  source = "../.."

  name          = var.name
  ami_id        = var.ami_id
  force_destroy = var.force_destroy
  vpc_id        = module.vpc.vpc_id
  subnet_ids    = module.vpc.private_subnet_ids

  open_ports_between_nodes = ["prometheus"]
  replace_unhealthy_nodes  = var.replace_unhealthy_nodes

  # For `rekindle init --with ebs,load-balancers`.
  create_ebs_csi_driver_role           = true
  create_load_balancer_controller_role = true

  masters = { instance_type = var.instance_type }
  pools = {
    general = { min_size = 2, instance_types = [var.instance_type] }
  }
}
