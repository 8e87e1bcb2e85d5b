# One source per partition. They differ in the region and credentials of the build. Select one with -only='*.aws-cn'. No access keys are
# passed in: Packer uses the caller's role, and the builder uses its instance profile.
locals {
  stamp = formatdate("YYYYMMDD-hhmmss", timestamp())
  name  = "rekindle-${replace(var.version, "+", "-")}-k8s-${replace(var.kubernetes_version, "+", "-")}-${var.architecture}-${local.stamp}"
  tags = {
    "Name"                        = local.name
    "rekindle:version"            = var.version
    "rekindle:kubernetes-version" = var.kubernetes_version
    "rekindle:roles"              = join(" ", var.roles)
    "rekindle:base"               = "{{ .SourceAMIName }}"
  }
}

source "amazon-ebs" "aws" {
  region               = var.region["aws"]
  ami_regions          = var.copy_to["aws"]
  ami_name             = local.name
  ami_description      = "Kubernetes ${var.kubernetes_version} nodes: ${join(", ", var.roles)}"
  instance_type        = var.instance_type
  iam_instance_profile = var.instance_profile
  subnet_id            = var.subnet_id
  ssh_username         = var.ssh_username
  ssh_interface        = var.ssh_interface
  ena_support          = true
  tags                 = local.tags
  snapshot_tags        = local.tags
  run_tags             = { "Name" = "building ${local.name}" }
  run_volume_tags      = { "Name" = "building ${local.name}" }

  temporary_security_group_source_cidrs = var.ssh_from

  # Newer than Packer 1.6.6, and left out by readable.sh:
  temporary_security_group_source_public_ip = length(var.ssh_from) == 0

  imds_support = "v2.0"
  metadata_options {
    http_endpoint               = "enabled"
    http_tokens                 = "required"
    http_put_response_hop_limit = 1
  }
  # To here.

  source_ami_filter {
    owners      = var.base_owners
    most_recent = true
    filters = {
      "name"                = var.base_name
      "architecture"        = var.architecture
      "root-device-type"    = "ebs"
      "virtualization-type" = "hvm"
    }
  }

  launch_block_device_mappings {
    device_name           = var.root_device_name
    volume_type           = "gp3"
    iops                  = 3000 # IOPS and throughput are the minimums; Packer 1.6.6 requires explicit values
    throughput            = 125  # MB/s
    volume_size           = var.volume_size
    encrypted             = true
    kms_key_id            = var.kms_key_id
    delete_on_termination = true
  }
}

source "amazon-ebs" "aws-cn" {
  region               = var.region["aws-cn"]
  ami_regions          = var.copy_to["aws-cn"]
  ami_name             = local.name
  ami_description      = "Kubernetes ${var.kubernetes_version} nodes: ${join(", ", var.roles)}"
  instance_type        = var.instance_type
  iam_instance_profile = var.instance_profile
  subnet_id            = var.subnet_id
  ssh_username         = var.ssh_username
  ssh_interface        = var.ssh_interface
  ena_support          = true
  tags                 = local.tags
  snapshot_tags        = local.tags
  run_tags             = { "Name" = "building ${local.name}" }
  run_volume_tags      = { "Name" = "building ${local.name}" }

  temporary_security_group_source_cidrs = var.ssh_from

  # Newer than Packer 1.6.6, and left out by readable.sh:
  temporary_security_group_source_public_ip = length(var.ssh_from) == 0

  imds_support = "v2.0"
  metadata_options {
    http_endpoint               = "enabled"
    http_tokens                 = "required"
    http_put_response_hop_limit = 1
  }
  # To here.

  source_ami_filter {
    owners      = var.base_owners
    most_recent = true
    filters = {
      "name"                = var.base_name
      "architecture"        = var.architecture
      "root-device-type"    = "ebs"
      "virtualization-type" = "hvm"
    }
  }

  launch_block_device_mappings {
    device_name           = var.root_device_name
    volume_type           = "gp3"
    iops                  = 3000 # IOPS and throughput are the minimums; Packer 1.6.6 requires explicit values
    throughput            = 125  # MB/s
    volume_size           = var.volume_size
    encrypted             = true
    kms_key_id            = var.kms_key_id
    delete_on_termination = true
  }
}

source "amazon-ebs" "aws-us-gov" {
  region               = var.region["aws-us-gov"]
  ami_regions          = var.copy_to["aws-us-gov"]
  ami_name             = local.name
  ami_description      = "Kubernetes ${var.kubernetes_version} nodes: ${join(", ", var.roles)}"
  instance_type        = var.instance_type
  iam_instance_profile = var.instance_profile
  subnet_id            = var.subnet_id
  ssh_username         = var.ssh_username
  ssh_interface        = var.ssh_interface
  ena_support          = true
  tags                 = local.tags
  snapshot_tags        = local.tags
  run_tags             = { "Name" = "building ${local.name}" }
  run_volume_tags      = { "Name" = "building ${local.name}" }

  temporary_security_group_source_cidrs = var.ssh_from

  # Newer than Packer 1.6.6, and left out by readable.sh:
  temporary_security_group_source_public_ip = length(var.ssh_from) == 0

  imds_support = "v2.0"
  metadata_options {
    http_endpoint               = "enabled"
    http_tokens                 = "required"
    http_put_response_hop_limit = 1
  }
  # To here.

  source_ami_filter {
    owners      = var.base_owners
    most_recent = true
    filters = {
      "name"                = var.base_name
      "architecture"        = var.architecture
      "root-device-type"    = "ebs"
      "virtualization-type" = "hvm"
    }
  }

  launch_block_device_mappings {
    device_name           = var.root_device_name
    volume_type           = "gp3"
    iops                  = 3000 # IOPS and throughput are the minimums; Packer 1.6.6 requires explicit values
    throughput            = 125  # MB/s
    volume_size           = var.volume_size
    encrypted             = true
    kms_key_id            = var.kms_key_id
    delete_on_termination = true
  }
}
