variable "name" {
  description = "Name of the cluster"
  type        = string
  default     = "prod"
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

variable "arm64_ami_id" {
  description = "The AMI for arm64. Without one, there is no pool of arm64 nodes"
  type        = string
  default     = ""
}

variable "replica" {
  description = "The output as_replica of the example standby"
  type        = object({ bucket_name = string, region = string })
  default     = null
}

variable "fips" {
  description = "The nodes and Terraform use AWS's FIPS endpoints, which only regions in the US and Canada have"
  type        = bool
  default     = false
}

variable "instance_type" {
  description = "The type of the nodes, for x86_64. Masters get its family's xlarge. Changing it replaces them"
  type        = string
  default     = "m6i.large" # AWS encrypts the traffic between such instances
}
