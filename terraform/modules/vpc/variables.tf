variable "name" {
  description = "Name of the VPC"
  type        = string
}

variable "cidr_block" {
  description = "Its IPv4 network, a /16"
  type        = string
  default     = "10.0.0.0/16"
}

variable "zones" {
  description = "Number of zones"
  type        = number

  validation {
    condition     = contains([1, 2, 3], var.zones)
    error_message = "Use 1, 2 or 3 zones."
  }
}

variable "nat_gateways" {
  description = "Number of NAT gateways. With 0, the VPC has no public subnets and no way to the internet"
  type        = number

  validation {
    condition     = var.nat_gateways >= 0 && var.nat_gateways <= var.zones
    error_message = "Use at most one NAT gateway for each zone."
  }
}

variable "endpoints" {
  description = "AWS services that get an endpoint. S3 always gets one"
  type        = list(string)
  default     = []

  validation {
    condition     = !contains(var.endpoints, "route53-fips")
    error_message = "This module has no FIPS endpoint for Route 53. Nodes do not need it: turn create_private_zone off."
  }
}
