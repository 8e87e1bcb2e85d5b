# User-data has the settings that name the module's resources. It overrides cluster.yaml, which has all the others.

locals {
  hooks = { for setting, hook in local.group_settings.hooks : setting => hook.name }

  # What the variable leaves empty stays with the AMI and cluster.yaml.
  proxy_config = { for key, value in { url = module.settings.proxy.url, noProxy = module.settings.proxy.no_proxy, ca = module.settings.proxy.ca } : key => value if length(value) > 0 }

  common_config = merge(
    { store = local.store, cluster = local.cluster },
    var.replace_unhealthy_nodes ? { health = { mode = "replace" } } : {},
    var.fips ? { fips = true } : {}, # a node needs it before it reads cluster.yaml
    length(local.ordinary_endpoints) > 0 ? { aws = { endpoints = local.ordinary_endpoints } } : {},
    length(local.proxy_config) > 0 ? { proxy = local.proxy_config } : {},
  )

  replica_config = var.replica == null ? {} : {
    replica = { store = "s3://${var.replica.bucket_name}/${local.cluster}", region = var.replica.region }
  }

  master_config = merge(
    local.common_config,
    {
      role      = "master"
      lifecycle = local.hooks
      join      = { iamRoles = local.joining_roles }
      etcd      = merge({ backup = { kmsKey = local.key_arns["store"] } }, local.replica_config)
      pki       = merge({ kmsKey = local.key_arns["store"] }, local.api_balanced ? { names = [lower(aws_lb.api[0].dns_name)] } : {})
    },
    { discovery = var.create_private_zone ? tomap({ zoneID = aws_route53_zone.private[0].zone_id }) : tomap({ mode = "gossip" }) },
    var.encrypt_secrets ? { kubernetes = { encryptionKeys = [local.secrets_key_arn] } } : {},
    { for name, settings in { audit = local.audit_config } : name => settings if length(settings) > 0 },
    local.has_etcd_volume ? { volumes = { ebs = [{ tag = "rekindle:volume=${local.etcd_volume_name}", path = "/var/lib/etcd/main" }] } } : {},
  )

  pool_config = { for name, pool in module.settings.pools : name => merge(
    local.common_config,
    { role = pool.role, pool = name, lifecycle = local.hooks },
    length(pool.taints) > 0 ? { node = { taints = pool.taints } } : {},
    pool.elastic_ips ? { addresses = { elasticIP = "rekindle:address=${var.name}-${name}" } } : {},
  ) }

  group_config = merge(local.pool_config, { master = local.master_config })

  mounts = { for name, group in local.groups : name => [
    for volume in group.volumes : { device = volume.device, path = volume.path, fileSystem = volume.file_system } if volume.path != null
  ] }

  layers = { for name, group in local.groups : name => compact([
    yamlencode(local.group_config[name]),
    length(local.mounts[name]) > 0 ? yamlencode({ volumes = { attached = local.mounts[name] } }) : "",
    var.config,
    group.config,
  ]) }

  # Each part is a layer of the configuration.
  mime_head = ["MIME-Version: 1.0", "Content-Type: multipart/mixed; boundary=\"LAYER\"", ""]
  mime_part = ["--LAYER", "Content-Type: application/vnd.rekindle+yaml", ""]
  mime_tail = ["--LAYER--", ""]

  user_data = {
    for name, layers in local.layers :
    name => join("\n", concat(local.mime_head, flatten([for layer in layers : [local.mime_part, layer]]), local.mime_tail))
  }
}
