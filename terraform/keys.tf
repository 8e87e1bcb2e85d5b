# The cluster's KMS keys: the module's own, those of kms_key_arns, or their replicas in this region.

locals {
  keys = {
    store   = "authorities and etcd backups"
    secrets = "Secrets in etcd"
  }

  given_keys = { for name in keys(local.keys) : name => var.kms_key_arns[name] if var.kms_key_arns != null }
  key_arns = merge(
    { for name, key in aws_kms_key.this : name => key.arn },
    local.given_keys,
    { for name, key in aws_kms_replica_key.this : name => key.arn },
  )

  # Secrets name their key by its first ARN. Masters use its replica in their own region.
  secrets_key_arn = merge(local.key_arns, local.given_keys)["secrets"]
}

# The key for Secrets exists even while it is unused, so that turning encryption off cannot delete a key that backups need.
resource "aws_kms_key" "this" {
  for_each = var.kms_key_arns == null ? local.keys : {}

  description         = "Cluster ${var.name}: ${each.value}"
  enable_key_rotation = true
  multi_region        = var.multi_region_keys
  policy              = jsonencode(local.key_policy)
  tags                = local.tags

  lifecycle {
    ignore_changes = [multi_region] # a change would replace the key, and no backup could be read

    postcondition {
      condition     = self.multi_region == var.multi_region_keys
      error_message = "A key cannot become multi-Region, or stop being so: set multi_region_keys back."
    }
  }
}

resource "aws_kms_replica_key" "this" {
  for_each = { for name, arn in local.given_keys : name => arn if split(":", arn)[3] != local.region }

  description     = "Cluster ${var.name}: ${local.keys[each.key]}"
  primary_key_arn = each.value
  policy          = jsonencode(local.key_policy)
  tags            = local.tags

  lifecycle {
    precondition {
      condition     = strcontains(each.value, ":key/mrk-")
      error_message = "The key ${each.key} is in another region, and is no multi-Region key: the first cluster needs multi_region_keys."
    }
  }
}

resource "aws_kms_alias" "this" {
  for_each = local.keys

  name          = "alias/rekindle/${var.name}/${each.key}"
  target_key_id = split("/", local.key_arns[each.key])[1]
}
