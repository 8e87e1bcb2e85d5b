variable "name" {
  description = "Name of the cluster, as in the first region"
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

variable "kms_key_arns" {
  description = "The output of that name in the first region"
  type        = object({ store = string, secrets = string })
}

variable "stage" {
  description = "standby receives the store, detached refuses it, and active also runs nodes"
  type        = string

  validation {
    condition     = contains(["standby", "detached", "active"], var.stage)
    error_message = "The stages are standby, detached and active."
  }
}

variable "suffix" {
  description = "Ends the names of its resources. Each standby of a cluster needs another"
  type        = string
  default     = "standby"
}

variable "replica" {
  description = "After a failover, the output as_replica of the next standby"
  type        = object({ bucket_name = string, region = string })
  default     = null
}

variable "fips" {
  description = "The nodes and Terraform use AWS's FIPS endpoints, which only regions in the US and Canada have"
  type        = bool
  default     = false
}

variable "replace_unhealthy_nodes" {
  description = "Replace nodes that stay unhealthy or silent. Changing it replaces all nodes"
  type        = bool
  default     = true
}

variable "instance_type" {
  description = "The type of the nodes, for x86_64. Masters get its family's xlarge. Changing it replaces them"
  type        = string
  default     = "m6i.large" # AWS encrypts the traffic between such instances
}
