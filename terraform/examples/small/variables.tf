variable "name" {
  description = "Name of the cluster"
  type        = string
  default     = "demo"
}

variable "ami_id" {
  description = "The AMI from packer/build.sh, or \"\" before it is built"
  type        = string
}

variable "force_destroy" {
  description = "Allow destroy, which deletes the cluster with all its backups"
  type        = bool
  default     = false
}

variable "replace_unhealthy_nodes" {
  description = "Replace nodes that stay unhealthy or silent. Changing it replaces all nodes"
  type        = bool
  default     = true
}

variable "instance_type" {
  description = "The type of all nodes, for x86_64. Changing it replaces them"
  type        = string
  default     = "m6i.large" # AWS encrypts the traffic between such instances
}
