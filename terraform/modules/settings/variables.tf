# The types, defaults and rules of the cluster module's objects. Their descriptions are in ../../variables.tf.

variable "api_load_balancer" {
  type = object({
    internal   = optional(bool, true)
    subnet_ids = optional(list(string))
  })
  default = null
}

variable "masters" {
  type = object({
    count                = optional(number, 1)
    instance_type        = optional(string, "m5.large")
    volume_size          = optional(number, 60)
    volume_iops          = optional(number)
    volume_throughput    = optional(number)
    volume_kms_key_arn   = optional(string)
    detailed_monitoring  = optional(bool, false)
    public_ip            = optional(bool)
    subnet_ids           = optional(list(string))
    security_group_ids   = optional(list(string), [])
    target_group_arns    = optional(list(string), [])
    config               = optional(string, "")
    ami_id               = optional(string)
    policy_arns          = optional(map(string))
    tenancy              = optional(string, "default")
    capacity_reservation = optional(string)
    volume_type          = optional(string, "gp3")

    volume_initialization_rate = optional(number)
    max_instance_lifetime      = optional(number, 0)

    volumes = optional(list(object({
      device      = string
      size        = number
      type        = optional(string, "gp3")
      iops        = optional(number)
      throughput  = optional(number)
      kms_key_arn = optional(string)
      path        = optional(string)
      file_system = optional(string, "ext4")
    })), [])

    refresh = optional(object({ warmup_seconds = optional(number) }), {})
  })
  default  = {}
  nullable = false

  validation {
    condition     = contains([0, 1, 3, 5], var.masters.count)
    error_message = "Run 1, 3 or 5 masters. With 0 the cluster rests in its backups."
  }

  validation {
    condition     = var.etcd_volume == null || var.masters.count <= 1
    error_message = "The volume is for one master: three or five lose no write when one dies. Remove etcd_volume, or set masters.count to 1."
  }

  validation {
    condition     = var.masters.volume_size >= 40
    error_message = "A master needs 40 GiB: etcd's quota of 8 GiB, 2.2 times that for a test restore, the system, and 10 % for the kubelet."
  }

  validation {
    condition     = contains(range(100, 301), coalesce(var.masters.volume_initialization_rate, 100))
    error_message = "The volume_initialization_rate is a whole number from 100 to 300, in MiB/s."
  }
}

variable "etcd_volume" {
  type = object({
    zone        = string
    size        = optional(number, 30)
    iops        = optional(number)
    throughput  = optional(number)
    kms_key_arn = optional(string)
  })
  default = null

  validation {
    condition     = try(var.etcd_volume.size, 30) >= 30
    error_message = "The volume needs 30 GiB: etcd's quota of 8 GiB, and 2.2 times that for a test restore."
  }
}

variable "pools" {
  type = map(object({
    role                 = optional(string, "minion")
    instance_types       = optional(list(string), ["m5.large"])
    spot                 = optional(bool, false)
    spot_max_price       = optional(string)
    spot_strategy        = optional(string, "price-capacity-optimized")
    capacity_rebalance   = optional(bool, false)
    on_demand_base       = optional(number)
    on_demand_percent    = optional(number, 0)
    autoscaled           = optional(bool, true)
    min_size             = optional(number, 1)
    max_size             = optional(number)
    warm_pool_size       = optional(number, 0)
    volume_size          = optional(number, 40)
    volume_iops          = optional(number)
    volume_throughput    = optional(number)
    volume_kms_key_arn   = optional(string)
    detailed_monitoring  = optional(bool, false)
    public_ip            = optional(bool)
    subnet_ids           = optional(list(string))
    labels               = optional(map(string), {})
    taints               = optional(list(object({ key = string, value = optional(string, ""), effect = string })), [])
    elastic_ips          = optional(bool, false)
    ingress              = optional(list(object({ port = number, protocol = optional(string, "tcp"), cidr_block = optional(string, "0.0.0.0/0") })), [])
    security_group_ids   = optional(list(string), [])
    target_group_arns    = optional(list(string), [])
    config               = optional(string, "")
    ami_id               = optional(string)
    policy_arns          = optional(map(string))
    tenancy              = optional(string, "default")
    capacity_reservation = optional(string)
    volume_type          = optional(string, "gp3")
    instance_profile     = optional(string)

    volume_initialization_rate = optional(number)
    max_instance_lifetime      = optional(number, 0)

    volumes = optional(list(object({
      device      = string
      size        = number
      type        = optional(string, "gp3")
      iops        = optional(number)
      throughput  = optional(number)
      kms_key_arn = optional(string)
      path        = optional(string)
      file_system = optional(string, "ext4")
    })), [])

    refresh = optional(object({
      min_healthy_percent = optional(number)
      max_healthy_percent = optional(number)
      warmup_seconds      = optional(number)
      checkpoints         = optional(list(number))
      checkpoint_seconds  = optional(number)
    }), {})
  }))
  default  = {}
  nullable = false

  validation {
    condition     = alltrue([for name in keys(var.pools) : can(regex("^[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?$", name)) && name != "master"])
    error_message = "Name a pool with at most 32 lower-case letters, digits and hyphens. The name master is taken."
  }

  validation {
    condition     = alltrue([for pool in var.pools : contains(["minion", "loadbalancer"], pool.role)])
    error_message = "The role of a pool is minion or loadbalancer."
  }

  validation {
    condition     = alltrue([for pool in var.pools : pool.min_size >= 0 && coalesce(pool.max_size, pool.min_size) >= pool.min_size])
    error_message = "A pool's min_size is at least 0, and at most its max_size."
  }

  validation {
    condition     = alltrue([for pool in var.pools : pool.policy_arns == null || pool.instance_profile == null])
    error_message = "A pool has policy_arns, for a role that the module makes, or an instance_profile of yours, but not both."
  }

  validation {
    condition     = alltrue([for pool in var.pools : !pool.spot || pool.tenancy != "host" && pool.capacity_reservation == null])
    error_message = "Spot instances run neither on dedicated hosts nor in a capacity reservation."
  }

  validation {
    condition = alltrue([for pool in var.pools : alltrue([
      contains(range(101), coalesce(pool.refresh.min_healthy_percent, 100)),
      contains(range(100, 101 + coalesce(pool.refresh.min_healthy_percent, 100)), coalesce(pool.refresh.max_healthy_percent, 100)),
    ])])
    error_message = "In a pool's refresh, min_healthy_percent is from 0 to 100. max_healthy_percent is at least 100, and at most 100 above that minimum."
  }

  validation {
    condition     = alltrue([for pool in var.pools : try(reverse(pool.refresh.checkpoints)[0], 100) == 100])
    error_message = "The last of a refresh's checkpoints is 100. With less, Auto Scaling leaves the other nodes as they are."
  }

  validation {
    condition     = alltrue([for pool in var.pools : length(pool.instance_types) > 0])
    error_message = "A pool needs at least one instance type."
  }

  validation {
    condition     = alltrue([for pool in var.pools : contains(range(100, 301), coalesce(pool.volume_initialization_rate, 100))])
    error_message = "A pool's volume_initialization_rate is a whole number from 100 to 300, in MiB/s."
  }

  validation {
    condition     = alltrue([for pool in var.pools : pool.warm_pool_size == 0 || (!pool.spot && length(pool.instance_types) == 1)])
    error_message = "A pool with a warm pool needs one instance type, and no spot instances."
  }

  validation {
    condition     = alltrue([for pool in var.pools : !pool.elastic_ips || pool.role == "loadbalancer"])
    error_message = "Only a pool of the role loadbalancer can have elastic IP addresses."
  }

  validation {
    condition = alltrue(flatten([for pool in var.pools : [
      for taint in pool.taints : contains(["NoSchedule", "PreferNoSchedule", "NoExecute"], taint.effect)
    ]]))
    error_message = "The effect of a taint is NoSchedule, PreferNoSchedule or NoExecute."
  }

  validation {
    condition = alltrue(flatten([for pool in var.pools : [
      for key, value in pool.labels :
      can(regex("^([a-z0-9.-]+/)?[A-Za-z0-9]([\\w.-]{0,61}[A-Za-z0-9])?=([A-Za-z0-9]([\\w.-]{0,61}[A-Za-z0-9])?)?$", "${key}=${value}"))
    ]]))
    error_message = "Kubernetes would refuse a label. Names and values have at most 63 letters, digits, dots, hyphens and underscores."
  }
}

variable "proxy" {
  type = object({
    url      = optional(string, "")
    no_proxy = optional(list(string), [])
    ca       = optional(string, "")
  })
  default  = {}
  nullable = false

  validation {
    condition     = can(regex("^(https?://[^/?#\\s]+/?)?$", var.proxy.url))
    error_message = "Write proxy.url as http://HOST:PORT, and percent-encode a password's special characters."
  }
  validation {
    condition     = var.proxy.ca == "" || (strcontains(var.proxy.ca, "-----BEGIN CERTIFICATE-----") && length(var.proxy.ca) <= 12000)
    error_message = "Give proxy.ca as certificates in PEM, with file(). User-data has room for 12,000 bytes of them: bake more into the AMI."
  }
}

variable "ami_trial" {
  type = object({
    enabled      = optional(bool, true)
    soak_minutes = optional(number)
  })
  default  = {}
  nullable = false

  validation {
    condition     = contains(range(1, 121), coalesce(var.ami_trial.soak_minutes, 1))
    error_message = "The soak_minutes are a whole number from 1 to 120."
  }
}

variable "sleep_schedule" {
  type = object({
    sleep_hour = number
    wake_hour  = number
    wake_days  = optional(string, "MON-FRI")
    time_zone  = optional(string, "UTC")
  })
  default = null

  validation {
    condition     = var.sleep_schedule == null || try(length(setintersection(range(24), [var.sleep_schedule.sleep_hour, var.sleep_schedule.wake_hour])) == 2, false)
    error_message = "The sleep_hour and the wake_hour are two different whole numbers from 0 to 23."
  }

  validation {
    condition     = var.sleep_schedule == null || can(regex("^(\\*|(MON|TUE|WED|THU|FRI|SAT|SUN)([-,](MON|TUE|WED|THU|FRI|SAT|SUN))*)$", var.sleep_schedule.wake_days))
    error_message = "Write the wake_days like MON-FRI or MON,WED, or * for every day."
  }
}
