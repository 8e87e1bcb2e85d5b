# The VPC of the examples: a private subnet in each zone, and either a way to the internet or endpoints.

data "aws_region" "current" {}

data "aws_availability_zones" "this" {
  filter {
    name   = "opt-in-status"
    values = ["opt-in-not-required"] # no Local Zones
  }
}

locals {
  zones        = slice(sort(data.aws_availability_zones.this.names), 0, var.zones)
  public_zones = var.nat_gateways > 0 ? var.zones : 0
  tags         = { Name = var.name }
  for_builder  = { "rekindle:builder" = var.name } # packer/build.sh looks for it
}

resource "aws_vpc" "this" {
  cidr_block           = var.cidr_block
  enable_dns_hostnames = true
  tags                 = local.tags
}

resource "aws_subnet" "private" {
  count = var.zones

  vpc_id            = aws_vpc.this.id
  availability_zone = local.zones[count.index]
  cidr_block        = cidrsubnet(var.cidr_block, 2, count.index)
  tags              = merge({ Name = "${var.name}-private", "kubernetes.io/role/internal-elb" = "1" }, local.public_zones == 0 ? local.for_builder : {})

  lifecycle {
    ignore_changes = [availability_zone] # a change in the region's zones must not replace a subnet
  }
}

resource "aws_route_table" "private" {
  count = var.zones

  vpc_id = aws_vpc.this.id
  tags   = local.tags
}

resource "aws_route_table_association" "private" {
  count = var.zones

  subnet_id      = aws_subnet.private[count.index].id
  route_table_id = aws_route_table.private[count.index].id
}
