# Every node is in the group "nodes", and masters also in "masters". generated/ports.json has the ports between them.

locals {
  ports = [
    for port in jsondecode(file("${path.module}/generated/ports.json")) :
    merge(port, { number = port.name == "api" ? coalesce(var.api_port, port.number) : port.number })
  ]
  api_port = one([for port in local.ports : port.number if port.name == "api"])

  # EC2 refuses a second rule for the same traffic.
  recipe_ports = jsondecode(file("${path.module}/recipe_ports.json"))
  opened_ports = setsubtract(
    flatten([for entry in var.open_ports_between_nodes : try(local.recipe_ports[entry], entry)]),
    [for port in local.ports : "${port.protocol}/${port.number}" if port.to == "nodes"],
  )

  # The cloud controller needs exactly one group with the cluster's tag on each instance. A cluster that moves in brings its own.
  untagged  = { for key, value in local.tags : key => value if key != "KubernetesCluster" }
  own_group = length(flatten([module.settings.masters.security_group_ids, [for pool in module.settings.pools : pool.security_group_ids]])) == 0

  # So does the load balancer controller, on an instance with several groups. It knows only the newer tag.
  nodes_tags = merge(local.tags, var.create_load_balancer_controller_role ? { "kubernetes.io/cluster/${local.cluster}" = "owned" } : {})

  ingress = merge([for name, pool in module.settings.pools : {
    for rule in pool.ingress : "${name}/${rule.protocol}/${rule.port}/${rule.cidr_block}" => merge(rule, { pool = name })
  }]...)
}

resource "aws_security_group" "this" {
  for_each = toset(["nodes", "masters"])

  name        = "${var.name}-${each.key}"
  description = "The ${each.key} of the cluster ${var.name}"
  vpc_id      = var.vpc_id
  tags        = merge(each.key == "nodes" && local.own_group ? local.nodes_tags : local.untagged, { Name = "${var.name}-${each.key}" })
}

resource "aws_vpc_security_group_ingress_rule" "between_nodes" {
  for_each = { for port in local.ports : port.name => port }

  description                  = each.value.for
  referenced_security_group_id = aws_security_group.this[each.value.from].id
  security_group_id            = aws_security_group.this[each.value.to].id
  ip_protocol                  = each.value.protocol
  from_port                    = each.value.number
  to_port                      = each.value.number
  tags                         = local.tags
}

resource "aws_vpc_security_group_ingress_rule" "opened" {
  for_each = { for entry in local.opened_ports : entry => regex("^(?P<protocol>[a-z]+)/(?P<first>[0-9]+)(?:-(?P<last>[0-9]+))?$", entry) }

  description                  = "open_ports_between_nodes"
  referenced_security_group_id = aws_security_group.this["nodes"].id
  security_group_id            = aws_security_group.this["nodes"].id
  ip_protocol                  = each.value.protocol
  from_port                    = each.value.first # for ICMP, the type and the code
  to_port                      = each.value.protocol == "icmp" ? 0 : coalesce(each.value.last, each.value.first)
  tags                         = local.tags
}

resource "aws_vpc_security_group_ingress_rule" "pods" {
  count = var.pod_prefixes > 0 || var.open_all_ports_between_nodes ? 1 : 0

  description                  = "pods with VPC addresses, which share the groups of their nodes"
  referenced_security_group_id = aws_security_group.this["nodes"].id
  security_group_id            = aws_security_group.this["nodes"].id
  ip_protocol                  = "-1"
  tags                         = local.tags
}

resource "aws_vpc_security_group_egress_rule" "nodes" {
  security_group_id = aws_security_group.this["nodes"].id
  ip_protocol       = "-1"
  cidr_ipv4         = "0.0.0.0/0"
  tags              = local.tags
}

resource "aws_vpc_security_group_ingress_rule" "api" {
  for_each = toset(var.api_cidr_blocks)

  description       = "clients of the API"
  security_group_id = local.api_balanced ? aws_security_group.api[0].id : aws_security_group.this["masters"].id
  cidr_ipv4         = each.key
  ip_protocol       = "tcp"
  from_port         = local.api_port
  to_port           = local.api_port
  tags              = local.tags
}

# Each pool has a group, so that a first rule for it replaces no nodes.
resource "aws_security_group" "pool" {
  for_each = module.settings.pools

  name        = "${var.name}-pool-${each.key}"
  description = "The pool ${each.key} of the cluster ${var.name}"
  vpc_id      = var.vpc_id
  tags        = merge(local.untagged, { Name = "${var.name}-pool-${each.key}" })
}

resource "aws_vpc_security_group_ingress_rule" "pool" {
  for_each = local.ingress

  security_group_id = aws_security_group.pool[each.value.pool].id
  cidr_ipv4         = each.value.cidr_block
  ip_protocol       = each.value.protocol
  from_port         = each.value.port
  to_port           = each.value.port
  tags              = local.tags
}
