################################################################################
# Cluster
################################################################################

variable "name" {
  description = "Name of the cluster, as in `cluster.yaml` unless `cluster_name` is set. It begins the names of all resources"
  type        = string
  nullable    = false

  validation {
    condition     = can(regex("^[a-z0-9]([a-z0-9-]{0,24}[a-z0-9])?$", var.name))
    error_message = "Use at most 26 lower-case letters, digits and hyphens, such as prod."
  }

  validation {
    condition     = !can(regex("^(sg|internal)(-|$)", var.name))
    error_message = "AWS refuses names of security groups that begin with sg-, and of load balancers that begin with internal-."
  }
}

variable "cluster_name" {
  description = "`cluster` in `cluster.yaml`, if that does not fit `name`, such as `prod.k8s.local`. It is also the store's prefix, so never change it"
  type        = string
  default     = null

  validation {
    condition     = var.cluster_name == null || can(regex("^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$", var.cluster_name))
    error_message = "Use lower-case letters, digits, dots and hyphens, such as prod.k8s.local."
  }
}

variable "ami_id" {
  description = "AMI of the groups that have none of their own, built by `packer/build.sh`. Changing it replaces their nodes, after a trial. With `\"\"` the module launches none, but makes the store and the roles that the build needs"
  type        = string
  nullable    = false

  validation {
    condition     = can(regex("^(ami-[0-9a-f]{8,17})?$", var.ami_id))
    error_message = "Write an ID such as ami-0123456789abcdef0, or \"\" if there is no AMI yet."
  }
}

variable "arm64_ami_id" {
  description = "AMI of the nodes with arm64 instance types. If `\"\"`, they use `ami_id`"
  type        = string
  default     = ""
  nullable    = false

  validation {
    condition     = can(regex("^(ami-[0-9a-f]{8,17})?$", var.arm64_ami_id))
    error_message = "Write an ID such as ami-0123456789abcdef0."
  }
}

variable "tags" {
  description = "Tags for all resources. An instance and its volumes keep those of their launch"
  type        = map(string)
  default     = {}
  nullable    = false

  validation {
    condition     = alltrue([for key in keys(var.tags) : can(regex("^[0-9A-Za-z_+=,.@:-]+$", key)) && !startswith(key, "rekindle:")])
    error_message = "Instances read their tags from the metadata service, so EC2 refuses keys with spaces or slashes. Keys that begin with rekindle: are the module's."
  }
}

################################################################################
# Network
################################################################################

variable "vpc_id" {
  description = "The VPC"
  type        = string
  nullable    = false
}

variable "subnet_ids" {
  description = "Subnets of the nodes, one in each zone. They must reach S3 and the other services in the output `aws_services`"
  type        = list(string)
  nullable    = false

  validation {
    condition     = length(var.subnet_ids) > 0
    error_message = "Name at least one subnet."
  }
}

variable "pod_prefixes" {
  description = "Number of /28 prefixes for each node. With prefixes, pods get VPC addresses: 7 hold 92 pods, and 9 hold 110. With 0, they use the overlay network"
  type        = number
  default     = 0
  nullable    = false

  validation {
    condition     = contains(range(50), var.pod_prefixes)
    error_message = "Use a whole number from 0 to 49."
  }
}

variable "open_ports_between_nodes" {
  description = "More ports between nodes: those of [a recipe](../docs/reference/addons.md#recipes) by its name, or `tcp/9443`, or `udp/7000-7010`"
  type        = set(string)
  default     = []
  nullable    = false

  validation {
    condition = alltrue([
      for entry in var.open_ports_between_nodes : contains(keys(local.recipe_ports), entry) || can(regex("^(tcp|udp)/[0-9]{1,5}(-[0-9]{1,5})?$", entry))
    ])
    error_message = "Write tcp/9443, udp/7000-7010, or one of ${join(", ", keys(local.recipe_ports))}."
  }
}

variable "open_all_ports_between_nodes" {
  description = "Allow all traffic between nodes, as `pod_prefixes` does. A CNI plugin that gives pods VPC addresses needs it. Set it before `pod_prefixes` goes to 0, until the old nodes are gone"
  type        = bool
  default     = false
  nullable    = false
}

variable "api_cidr_blocks" {
  description = "IPv4 networks from which people and programs outside the cluster may reach the API"
  type        = list(string)
  default     = []
  nullable    = false

  validation {
    condition     = alltrue([for block in var.api_cidr_blocks : can(cidrnetmask(block))])
    error_message = "Write networks such as 10.0.0.0/8, or 192.0.2.7/32 for one address."
  }
}

variable "api_port" {
  description = "Port of the API servers, if `cluster.yaml` sets another than 6443, as it does for a cluster from kOps"
  type        = number
  default     = null

  validation {
    condition     = var.api_port == null || try(var.api_port >= 1 && var.api_port <= 65535 && floor(var.api_port) == var.api_port, false)
    error_message = "Use a whole number from 1 to 65535."
  }
}

variable "api_load_balancer" {
  description = "A network load balancer for clients of the API. Nodes do not need one. `subnet_ids` defaults to those of the nodes; a public one needs public subnets"
  type        = any
  default     = null
}

variable "create_private_zone" {
  description = "Create the private zone `internal.NAME`, in which the masters keep `api.internal.NAME`. Nodes do not need it"
  type        = bool
  default     = false
  nullable    = false
}

################################################################################
# Nodes
################################################################################

variable "masters" {
  description = "The masters, which also run etcd. Their fields mean the same as those of [a pool](#pools)"
  type        = any
  default     = {}
  nullable    = false
}

variable "etcd_volume" {
  description = "[A volume for the only master's etcd](../docs/guides/volumes.md), so that its death loses no write. It ties the master to `zone`. `size` is in GiB. Setting it, removing it or changing its zone or key replaces the master"
  type        = any
  default     = null
}

variable "pools" {
  description = "Groups of other nodes, by name: see [Pools](#pools)"
  type        = any
  default     = {}
  nullable    = false
}

variable "config" {
  description = "More user-data for all groups, such as `assets.publicKey`. A group's own `config` overrides it. Changing it replaces all nodes"
  type        = string
  default     = ""
  nullable    = false
}

variable "ami_trial" {
  description = "[One minion tries a new AMI](../docs/guides/ami.md#the-trial) for `soak_minutes`, before any group gets it"
  type        = any
  default     = {}
  nullable    = false
}

variable "sleep" {
  description = "[Scale to zero](../docs/guides/sleep.md): first `pools`, and then `all`. `none` wakes the cluster"
  type        = string
  default     = "none"
  nullable    = false

  validation {
    condition     = contains(["none", "pools", "all"], var.sleep)
    error_message = "Write none, pools or all."
  }
}

variable "sleep_schedule" {
  description = "The cluster [sleeps](../docs/guides/sleep.md#every-night) every day at `sleep_hour`, and wakes at `wake_hour` on the `wake_days`"
  type        = any
  default     = null

  validation {
    condition     = var.sleep_schedule == null || !var.create_karpenter_role
    error_message = "Karpenter would launch nodes for the drained pods, and those would run all night. Use the variable sleep, after removing Karpenter's nodes."
  }
}

variable "cloudwatch_log_days" {
  description = "Create the log group `/rekindle/NAME`, which keeps [the nodes' logs](../docs/guides/cloudwatch.md) for so many days"
  type        = number
  default     = null
}

variable "fips" {
  description = "Nodes use [approved algorithms and AWS's FIPS endpoints](../docs/guides/fips.md). For regions in the US and Canada. Changing it replaces all nodes"
  type        = bool
  default     = false
  nullable    = false
}

variable "services_without_fips" {
  description = "With `fips`, nodes call the ordinary endpoints of these services, because [the region has no FIPS endpoint](../docs/reference/terraform.md#fips-endpoints) for them"
  type        = set(string)
  default     = []
  nullable    = false

  validation {
    condition     = length(setsubtract(var.services_without_fips, ["autoscaling", "ec2", "ssm", "sts"])) == 0
    error_message = "Name autoscaling, ec2, ssm or sts."
  }
}

variable "proxy" {
  description = "The nodes' [HTTP proxy](../docs/guides/proxy.md): its URL, further destinations that bypass it, and the certificates of your own CAs in PEM. Changing it replaces all nodes"
  type        = any
  default     = {}
  nullable    = false
}

variable "replace_unhealthy_nodes" {
  description = "Let the masters have a node replaced that stays unhealthy or silent (`health.mode: replace`), and let Auto Scaling replace a master whose disk fails. Changing it replaces all nodes"
  type        = bool
  default     = false
  nullable    = false
}

################################################################################
# Data
################################################################################

variable "bucket_name" {
  description = "Name of the store's bucket. The default is `rekindle-NAME-ACCOUNT-REGION`"
  type        = string
  default     = null
}

variable "encrypt_secrets" {
  description = "Encrypt Secrets in etcd under a KMS key. Decide before the first boot: the key must stay for as long as a Secret or a backup uses it"
  type        = bool
  default     = false
  nullable    = false
}

variable "multi_region_keys" {
  description = "Create the KMS keys as multi-Region keys, which a failover to another region needs. Decide before the first boot"
  type        = bool
  default     = false
  nullable    = false
}

variable "kms_key_arns" {
  description = "Keys to use instead of new ones, such as the output of that name in the first region. Keys of another region are replicated into this one. Never change it"
  type        = object({ store = string, secrets = string })
  default     = null

  validation {
    condition     = var.kms_key_arns == null ? true : alltrue([for arn in values(var.kms_key_arns) : can(regex("^arn:aws[a-z-]*:kms:[a-z0-9-]+:[0-9]{12}:key/[a-z0-9-]+$", arn))])
    error_message = "Write the ARNs of keys, not their IDs or aliases."
  }
}

variable "replica" {
  description = "The standby's output `as_replica`. S3 then [copies the store there](../docs/guides/failover.md#prepare). Changing it replaces the masters"
  type        = object({ bucket_name = string, region = string })
  default     = null

  validation {
    condition     = var.replica == null || var.multi_region_keys || var.kms_key_arns != null
    error_message = "A second region could not read this cluster's data: it was created without multi_region_keys."
  }
}

variable "standby" {
  description = "The bucket receives another region's store, and its backups expire. Turning this off stops both, which is the first step of a failover"
  type        = bool
  default     = false
  nullable    = false

  validation {
    condition     = !var.standby || var.kms_key_arns != null
    error_message = "A standby needs the first region's keys: set kms_key_arns."
  }

  validation {
    condition     = !var.standby || var.masters.count == 0
    error_message = "A standby runs no cluster: set masters.count to 0, or standby to false."
  }
}

variable "standby_backup_days" {
  description = "Days for which a standby keeps each backup, even the last. Set it above the longest sleep or regional outage that you expect"
  type        = number
  default     = 30
  nullable    = false
}

variable "audit_logs" {
  description = "Masters upload the API server's audit log to `audit/` in the store. With `false`, `cluster.yaml` decides. Changing it replaces the masters"
  type        = bool
  default     = false
  nullable    = false
}

variable "audit_log_days" {
  description = "Days after which audit logs expire, by default never. An expired or deleted log stays as an old version for as many days again. A standby has copies, and needs its own value"
  type        = number
  default     = null

  validation {
    condition     = var.audit_log_days == null || can(regex("^[1-9][0-9]*$", var.audit_log_days))
    error_message = "Use a whole number of days, at least 1, or null to keep audit logs for ever."
  }
}

variable "audit_log_lock_days" {
  description = "Days for which [Object Lock](../docs/guides/audit.md#protect-it-from-administrators) protects each new object of the audit log. Nobody can delete the bucket until the last lock ends. Changing it replaces the masters"
  type        = number
  default     = null

  validation {
    condition     = var.audit_log_lock_days == null || try(var.audit_log_lock_days >= 1 && var.audit_log_lock_days <= 3660 && var.audit_log_lock_days % 1 == 0, false)
    error_message = "Use a whole number of days from 1 to 3660."
  }
}

variable "encrypt_audit_logs" {
  description = "Encrypt new objects of the audit log with the KMS key `store`. Changing it replaces the masters"
  type        = bool
  default     = false
  nullable    = false
}

variable "access_log_days" {
  description = "S3 logs each request to the store in a second bucket, which keeps the records for so many days"
  type        = number
  default     = null

  validation {
    condition     = var.access_log_days == null || can(regex("^[1-9][0-9]*$", var.access_log_days))
    error_message = "Use a whole number of days, at least 1."
  }
}

variable "force_destroy" {
  description = "Allow `destroy`, which deletes the cluster with all its backups. Apply this setting first"
  type        = bool
  default     = false
  nullable    = false
}

################################################################################
# Permissions
################################################################################

variable "session_manager" {
  description = "Let people open shells and tunnels on the nodes with Session Manager"
  type        = bool
  default     = true
  nullable    = false
}

variable "pod_role_arns" {
  description = "IAM roles in `access.pods`, which the masters may assume for pods. Patterns such as `role/pods/*` work"
  type        = list(string)
  default     = []
  nullable    = false
}

variable "additional_policy_arns" {
  description = "More IAM policies for the roles `master`, `minion` and `loadbalancer`, by role and any name"
  type        = map(map(string))
  default     = {}
  nullable    = false

  validation {
    condition     = length(setsubtract(keys(var.additional_policy_arns), ["master", "minion", "loadbalancer"])) == 0
    error_message = "The roles are master, minion and loadbalancer."
  }
}

variable "permissions_boundary_arn" {
  description = "Permissions boundary of all IAM roles"
  type        = string
  default     = null
}

variable "create_cluster_autoscaler_role" {
  description = "Create an IAM role for the cluster autoscaler's pod"
  type        = bool
  default     = false
  nullable    = false
}

variable "create_karpenter_role" {
  description = "Create an IAM role for Karpenter's pod"
  type        = bool
  default     = false
  nullable    = false
}

variable "tag_amis_for_karpenter" {
  description = "Tag `ami_id` and `arm64_ami_id`, so that the nodes of `rekindle init --with karpenter` follow them"
  type        = bool
  default     = false
  nullable    = false
}

variable "create_ebs_csi_driver_role" {
  description = "Create an IAM role for the EBS CSI driver's controller"
  type        = bool
  default     = false
  nullable    = false
}

variable "create_load_balancer_controller_role" {
  description = "Create an IAM role for the AWS Load Balancer Controller, which may then change the inbound rules of the group `nodes`"
  type        = bool
  default     = false
  nullable    = false
}
