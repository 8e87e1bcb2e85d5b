resource "aws_internet_gateway" "this" {
  count = min(1, var.nat_gateways)

  vpc_id = aws_vpc.this.id
  tags   = local.tags
}

resource "aws_subnet" "public" {
  count = local.public_zones

  vpc_id                  = aws_vpc.this.id
  availability_zone       = aws_subnet.private[count.index].availability_zone
  cidr_block              = cidrsubnet(cidrsubnet(var.cidr_block, 2, 3), 4, count.index)
  map_public_ip_on_launch = true # for the AMI's builder
  tags                    = merge({ Name = "${var.name}-public", "kubernetes.io/role/elb" = "1" }, local.for_builder)
}

resource "aws_route_table" "public" {
  count = min(1, var.nat_gateways)

  vpc_id = aws_vpc.this.id
  tags   = local.tags
}

resource "aws_route" "public" {
  count = min(1, var.nat_gateways)

  route_table_id         = aws_route_table.public[0].id
  destination_cidr_block = "0.0.0.0/0"
  gateway_id             = aws_internet_gateway.this[0].id
}

resource "aws_route_table_association" "public" {
  count = local.public_zones

  subnet_id      = aws_subnet.public[count.index].id
  route_table_id = aws_route_table.public[0].id
}

resource "aws_eip" "nat" {
  count = var.nat_gateways

  domain = "vpc"
  tags   = local.tags
}

resource "aws_nat_gateway" "this" {
  count = var.nat_gateways

  allocation_id = aws_eip.nat[count.index].id
  subnet_id     = aws_subnet.public[count.index].id
  tags          = local.tags

  depends_on = [aws_route.public, aws_route_table_association.public]
}

resource "aws_route" "private" {
  count = local.public_zones

  route_table_id         = aws_route_table.private[count.index].id
  destination_cidr_block = "0.0.0.0/0"
  nat_gateway_id         = element(aws_nat_gateway.this[*].id, count.index)
}
