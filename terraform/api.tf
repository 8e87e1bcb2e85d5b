# Optional ways to the API for clients outside the cluster. Nodes find the masters by gossip.

locals {
  api_balanced = module.settings.api_load_balancer != null
}

resource "aws_route53_zone" "private" {
  count = var.create_private_zone ? 1 : 0

  name          = "internal.${local.cluster}"
  comment       = "The masters of the cluster ${var.name} write the records"
  force_destroy = true
  tags          = local.tags

  vpc {
    vpc_id = var.vpc_id
  }
}

resource "aws_security_group" "api" {
  count = local.api_balanced ? 1 : 0

  name        = "${var.name}-api"
  description = "The load balancer of the API of the cluster ${var.name}"
  vpc_id      = var.vpc_id
  tags        = merge(local.untagged, { Name = "${var.name}-api" })
}

resource "aws_vpc_security_group_egress_rule" "api" {
  count = local.api_balanced ? 1 : 0

  security_group_id            = aws_security_group.api[0].id
  referenced_security_group_id = aws_security_group.this["masters"].id
  ip_protocol                  = "tcp"
  from_port                    = local.api_port
  to_port                      = local.api_port
  tags                         = local.tags
}

resource "aws_vpc_security_group_ingress_rule" "api_load_balancer" {
  count = local.api_balanced ? 1 : 0

  description                  = "the load balancer of the API"
  security_group_id            = aws_security_group.this["masters"].id
  referenced_security_group_id = aws_security_group.api[0].id
  ip_protocol                  = "tcp"
  from_port                    = local.api_port
  to_port                      = local.api_port
  tags                         = local.tags
}

resource "aws_lb" "api" {
  count = local.api_balanced ? 1 : 0

  name                             = "${var.name}-api"
  load_balancer_type               = "network"
  internal                         = module.settings.api_load_balancer.internal
  subnets                          = coalesce(module.settings.api_load_balancer.subnet_ids, var.subnet_ids)
  security_groups                  = [aws_security_group.api[0].id]
  enable_cross_zone_load_balancing = true # a zone may have no master
  tags                             = local.tags
}

resource "aws_lb_target_group" "api" {
  count = local.api_balanced ? 1 : 0

  name                 = "${var.name}-api"
  vpc_id               = var.vpc_id
  protocol             = "TCP"
  port                 = local.api_port
  deregistration_delay = 30    # the termination hook opens only after it
  preserve_client_ip   = false # otherwise a master cannot reach itself through the load balancer
  tags                 = local.tags

  health_check {
    protocol            = "HTTPS"
    path                = "/readyz?exclude=kms-providers" # an outage of KMS fails that check on all masters at once
    interval            = 5                               # an API server that shuts down serves for 15 s more
    timeout             = 4                               # AWS refuses one above the interval, such as its default
    healthy_threshold   = 2
    unhealthy_threshold = 2
  }

  # An API server that shuts down fails the check, and then moves its clients between their requests.
  target_health_state {
    enable_unhealthy_connection_termination = false
    unhealthy_draining_interval             = 30
  }
}

resource "aws_lb_listener" "api" {
  count = local.api_balanced ? 1 : 0

  load_balancer_arn = aws_lb.api[0].arn
  protocol          = "TCP"
  port              = local.api_port
  tags              = local.tags

  default_action {
    type             = "forward"
    target_group_arn = aws_lb_target_group.api[0].arn
  }
}
