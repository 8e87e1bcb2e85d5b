variable "version" {
  type        = string
  description = "Version of rekindle, as printed by `rekindle version`. Used in names and tags."
  validation {
    condition     = length(var.version) > 0 && regex_replace(var.version, "[^0-9A-Za-z.+-]", "") == var.version
    error_message = "The version has characters that names of images cannot have."
  }
}

variable "kubernetes_version" {
  type        = string
  description = "Kubernetes version in the store's cluster.yaml. Used in names and tags."
  validation {
    condition     = regex_replace(var.kubernetes_version, "^1[.][0-9]+[.][0-9]+(-[a-z]+[.][0-9]+)?([+][0-9A-Za-z.-]+)?$", "") == ""
    error_message = "Write the version like 1.37.2."
  }
}

variable "roles" {
  type        = list(string)
  description = "Roles that the image supports. Everything they need is prefetched."
  default     = ["master", "minion"]
  validation {
    condition     = length(var.roles) > 0
    error_message = "Name one role at least."
  }
}

variable "store" {
  type        = map(string)
  description = "Store to fetch assets from (s3://BUCKET/PREFIX), by source: aws, aws-cn, aws-us-gov."
  default = {
    "aws"        = "s3://unset/unset"
    "aws-cn"     = "s3://unset/unset"
    "aws-us-gov" = "s3://unset/unset"
  }
}

variable "region" {
  type        = map(string)
  description = "Region to build the AMI in, by partition."
  default = {
    "aws"        = "eu-central-1"
    "aws-cn"     = "cn-north-1"
    "aws-us-gov" = "us-gov-west-1"
  }
}

variable "copy_to" {
  type        = map(list(string))
  description = "Additional regions to copy the AMI to, by partition."
  default = {
    "aws"        = []
    "aws-cn"     = []
    "aws-us-gov" = []
  }
}

variable "instance_profile" {
  type        = string
  description = "The builder's instance profile, which needs read access to the store. The build never receives access keys."
  default     = "rekindle-image-builder"
}

variable "instance_type" {
  type        = string
  description = "The builder's instance type. It determines the image's architecture."
  default     = "m6i.large"
}

variable "architecture" {
  type        = string
  description = "x86_64 or arm64. Must match instance_type."
  default     = "x86_64"
  validation {
    condition     = contains(["x86_64", "arm64"], var.architecture)
    error_message = "Use x86_64 or arm64."
  }
}

variable "base_name" {
  type        = string
  description = "Name of the base AMI. A pattern selects the newest match."
  default     = "al2023-ami-2023.*-kernel-6.12-*"
}

variable "base_owners" {
  type        = list(string)
  description = "Allowed owners of the base AMI. The alias amazon works in every partition."
  default     = ["amazon"]
}

variable "ssh_username" {
  type        = string
  description = "SSH user of the base AMI."
  default     = "ec2-user"
}

variable "ssh_from" {
  type        = list(string)
  description = "Networks from which the builder accepts SSH. If empty, only this machine's public address."
  default     = []
}

variable "ssh_interface" {
  type        = string
  description = "The builder's address to connect to. In a closed network use session_manager, or private_ip with ssh_from."
  default     = ""
  validation {
    condition     = contains(["", "public_ip", "private_ip", "session_manager"], var.ssh_interface)
    error_message = "Use public_ip, private_ip or session_manager."
  }
}

variable "root_device_name" {
  type        = string
  description = "The base AMI's root device, which build.sh looks up. Ubuntu's is /dev/sda1."
  default     = "/dev/xvda"
}

variable "eni_pods" {
  type        = bool
  description = "Leave network interfaces to a CNI plugin that attaches them: the Amazon VPC CNI plugin, or Cilium in ENI mode."
  default     = false
}

variable "proxy_url" {
  type        = string
  description = "The HTTP proxy of the builder and of the image's nodes, as http://HOST:PORT. The image keeps it without a user and a password."
  default     = ""
  sensitive   = true
}

variable "no_proxy" {
  type        = list(string)
  description = "Further domains and networks that the builder and the nodes reach directly."
  default     = []
}

variable "proxy_ca" {
  type        = string
  description = "Certificates in PEM of CAs that the builder and the nodes trust besides the base's."
  default     = ""
}

variable "subnet_id" {
  type        = string
  description = "The builder's subnet. If empty, a subnet of the default VPC is used."
  default     = ""
}

variable "kms_key_id" {
  type        = string
  description = "KMS key for the AMI's snapshots. If empty, the account's default EBS key is used."
  default     = ""
}

variable "volume_size" {
  type        = number
  description = "Root volume size in GiB. It holds two copies of the assets, and a third, unpacked copy of the container images."
  default     = 20
  validation {
    condition     = var.volume_size >= 8
    error_message = "Less than 8 GiB does not hold a node."
  }
}

variable "install_packages" {
  type        = bool
  description = "Install the packages that nodes need from the distribution's repositories. If those are unreachable, use a base that has the packages."
  default     = true
}

variable "import_images" {
  type        = bool
  description = "Unpack container images into containerd's store at build time instead of at first boot."
  default     = true
}

variable "binary" {
  type        = string
  description = "The agent binary to install, from a release's Linux archive or `make build`."
  default     = "bin/rekindle"
}

variable "store_directory" {
  type        = string
  description = "A directory named store, filled by `rekindle publish`. It is uploaded to the qemu build, which has no S3."
  default     = "out/image/store"
}

variable "base_image" {
  type        = string
  description = "Base disk for the qemu build, made by test/machine/image/base.sh."
  default     = "out/image/base.img"
}

variable "ssh_private_key_file" {
  type        = string
  description = "Private SSH key for root in base_image."
  default     = "out/image/id"
}

variable "accelerator" {
  type        = string
  description = "kvm, or tcg (ten times slower) if KVM is unavailable."
  default     = "kvm"
  validation {
    condition     = contains(["kvm", "tcg"], var.accelerator)
    error_message = "Use kvm or tcg."
  }
}

variable "output" {
  type        = string
  description = "Output directory for the qemu build's image. It must not exist."
  default     = "out/image/packer"
}
