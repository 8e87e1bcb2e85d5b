# The store: the bucket with the cluster's files, authorities and backups, and the keys that encrypt them.

locals {
  bucket = coalesce(var.bucket_name, "rekindle-${var.name}-${local.account}-${local.region}")
  store  = "s3://${local.bucket}/${local.cluster}"

  keys = {
    store   = "authorities and etcd backups"
    secrets = "Secrets in etcd"
  }
}

# A new store has no data, so the masters would create an empty cluster in it.
resource "terraform_data" "store" {
  input = local.store

  lifecycle {
    ignore_changes = [input]

    postcondition {
      condition     = self.input == local.store
      error_message = "The cluster's data is in ${self.input}: set name and bucket_name back, and cluster_name if you use it."
    }
  }
}

# The key for Secrets exists even while it is unused, so that turning encryption off cannot delete a key that backups need.
resource "aws_kms_key" "this" {
  for_each = local.keys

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

resource "aws_kms_alias" "this" {
  for_each = local.keys

  name          = "alias/rekindle/${var.name}/${each.key}"
  target_key_id = aws_kms_key.this[each.key].key_id
}

resource "aws_s3_bucket" "store" {
  bucket        = local.bucket
  force_destroy = var.force_destroy
  tags          = local.tags

  depends_on = [aws_kms_key.this] # the keys stay for as long as the bucket does
}

resource "aws_s3_bucket_versioning" "store" {
  bucket = aws_s3_bucket.store.id

  versioning_configuration {
    status = "Enabled"
  }
}

resource "aws_s3_bucket_public_access_block" "store" {
  bucket                  = aws_s3_bucket.store.id
  block_public_acls       = true
  block_public_policy     = true
  ignore_public_acls      = true
  restrict_public_buckets = true
}

resource "aws_s3_bucket_policy" "store" {
  bucket = aws_s3_bucket.store.id
  policy = jsonencode(local.policies.bucket)

  depends_on = [aws_s3_bucket_public_access_block.store] # S3 refuses concurrent changes to a bucket
}

# No rule may expire anything below etcd/ or pki/: the agent prunes the backups.
resource "aws_s3_bucket_lifecycle_configuration" "store" {
  bucket = aws_s3_bucket.store.id

  rule {
    id     = "unfinished-uploads"
    status = "Enabled"

    filter {}

    abort_incomplete_multipart_upload {
      days_after_initiation = 1
    }
  }

  rule {
    id     = "reports-of-nodes"
    status = "Enabled"

    filter {
      prefix = "${local.cluster}/nodes/"
    }

    expiration {
      days = 30
    }
  }

  dynamic "rule" {
    for_each = ["discovery", "locks", "nodes", "objects"]

    content {
      id     = "old-versions-of-${rule.value}"
      status = "Enabled"

      filter {
        prefix = "${local.cluster}/${rule.value}/"
      }

      noncurrent_version_expiration {
        noncurrent_days = 7
      }
    }
  }

  depends_on = [aws_s3_bucket_versioning.store]
}
