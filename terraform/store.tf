# The store: the bucket with the cluster's files, authorities and backups.

locals {
  bucket = coalesce(var.bucket_name, "rekindle-${var.name}-${local.account}-${local.region}")
  store  = "s3://${local.bucket}/${local.cluster}"

  # Other keys would leave the data unreadable, and the module would delete its own.
  store_and_keys = join(" under ", concat([local.store], var.kms_key_arns == null ? [] : [join(" and ", values(var.kms_key_arns))]))
}

# A new store has no data, so the masters would create an empty cluster in it.
resource "terraform_data" "store" {
  input = local.store_and_keys

  lifecycle {
    ignore_changes = [input]

    postcondition {
      condition     = self.input == local.store_and_keys
      error_message = "The cluster's data is in ${self.input}: set name and bucket_name back, and cluster_name and kms_key_arns if you have changed them."
    }
  }
}

resource "aws_s3_bucket" "store" {
  bucket        = local.bucket
  force_destroy = var.force_destroy
  tags          = local.tags

  depends_on = [aws_kms_key.this, aws_kms_replica_key.this] # the keys stay for as long as the bucket does

  lifecycle {
    precondition {
      condition     = !var.fips || local.has_fips_endpoints
      error_message = "AWS has no FIPS endpoints in ${local.region}: use a region in the US or Canada. For the approved algorithms alone, turn the variable fips off and set fips: true in cluster.yaml."
    }
  }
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
  policy = jsonencode(merge(local.policies.bucket, { Statement = concat(local.policies.bucket.Statement, local.end_of_replication) }))

  depends_on = [aws_s3_bucket_public_access_block.store] # S3 refuses concurrent changes to a bucket
}

# No rule may expire anything below etcd/ or pki/ where a cluster runs: the agent prunes the backups.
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

  dynamic "rule" {
    for_each = { reports-of-nodes = "nodes", logs-of-masters = "locks/logs" }

    content {
      id     = rule.key
      status = "Enabled"

      filter {
        prefix = "${local.cluster}/${rule.value}/"
      }

      expiration {
        days = 30
      }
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

  dynamic "rule" {
    for_each = var.audit_log_days[*]

    content {
      id     = "audit-logs"
      status = "Enabled"

      filter {
        prefix = "${local.cluster}/audit/"
      }

      expiration {
        days = rule.value
      }

      # A log that someone deletes or overwrites must not go early. So an expired log stays as an old version for as long again.
      noncurrent_version_expiration {
        noncurrent_days = rule.value
      }
    }
  }

  # S3 does not replicate the agent's deletions.
  dynamic "rule" {
    for_each = var.standby ? ["main", "events"] : []

    content {
      id     = "replicated-backups-of-${rule.value}"
      status = "Enabled"

      filter {
        prefix = "${local.cluster}/etcd/${rule.value}/backups/"
      }

      expiration {
        days = var.standby_backup_days
      }

      noncurrent_version_expiration {
        noncurrent_days = 1
      }
    }
  }

  depends_on = [aws_s3_bucket_versioning.store]
}
