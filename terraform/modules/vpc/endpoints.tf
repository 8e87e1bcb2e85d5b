# In China some services' names begin with cn., and others do not.
data "aws_vpc_endpoint_service" "this" {
  for_each = setsubtract(concat(["s3"], var.endpoints), ["route53"])

  service_type = each.key == "s3" ? "Gateway" : "Interface"

  filter {
    name   = "service-name"
    values = [for prefix in ["com", "cn.com"] : "${prefix}.amazonaws.${data.aws_region.current.region}.${each.key}"]
  }
}

# It is free, and keeps the backups out of the NAT gateways' bill.
resource "aws_vpc_endpoint" "s3" {
  vpc_id          = aws_vpc.this.id
  service_name    = data.aws_vpc_endpoint_service.this["s3"].service_name
  route_table_ids = concat(aws_route_table.private[*].id, aws_route_table.public[*].id)
  tags            = local.tags
}

resource "aws_security_group" "endpoints" {
  count = min(1, length(var.endpoints))

  name        = "${var.name}-endpoints"
  description = "The endpoints of AWS services"
  vpc_id      = aws_vpc.this.id
  tags        = local.tags
}

resource "aws_vpc_security_group_ingress_rule" "endpoints" {
  count = min(1, length(var.endpoints))

  security_group_id = aws_security_group.endpoints[0].id
  cidr_ipv4         = var.cidr_block
  ip_protocol       = "tcp"
  from_port         = 443
  to_port           = 443
}

data "aws_partition" "current" {}

# Route 53 has one service for all regions, in us-east-1.
resource "aws_vpc_endpoint" "interface" {
  for_each = setsubtract(var.endpoints, ["s3"])

  vpc_id              = aws_vpc.this.id
  service_name        = each.key == "route53" ? "com.amazonaws.route53" : data.aws_vpc_endpoint_service.this[each.key].service_name
  service_region      = each.key == "route53" && data.aws_region.current.region != "us-east-1" ? "us-east-1" : null
  vpc_endpoint_type   = "Interface"
  subnet_ids          = aws_subnet.private[*].id
  security_group_ids  = aws_security_group.endpoints[*].id
  private_dns_enabled = true
  tags                = { Name = "${var.name}-${each.key}" }

  lifecycle {
    precondition {
      condition     = each.key != "route53" || data.aws_partition.current.partition == "aws"
      error_message = "Route 53 has no endpoint in this partition. Nodes do not need it: turn create_private_zone off."
    }
  }
}
