# S3 copies the store to the standby in a second region: see docs/guides/failover.md.

locals {
  replicated         = var.replica == null ? 0 : 1
  replica_bucket_arn = try("arn:${local.partition}:s3:::${var.replica.bucket_name}", "")
  replica_key_arn    = try(replace(local.key_arns["store"], ":${local.region}:", ":${var.replica.region}:"), "")
  no_standby         = { bucket = aws_s3_bucket.store.id, key = "NO-STANDBY" }

  # The rule is on the old bucket, and goes on when its region returns. So the former standby refuses it.
  end_of_replication = [for _ in range(var.kms_key_arns != null && !var.standby ? 1 : 0) : {
    Effect    = "Deny"
    Principal = "*"
    Action    = "s3:Replicate*"
    Resource  = "arn:${local.partition}:s3:::${local.bucket}/${local.cluster}/*"
  }]
}

# Becoming a standby again would end the masters, let S3 overwrite their store, and expire their backups. A marker prevents it.
resource "aws_s3_object" "no_standby" {
  count = length(local.end_of_replication)

  bucket  = aws_s3_bucket.store.id
  key     = local.no_standby.key
  content = "A cluster may run on this bucket.\n"
}

data "aws_s3_objects" "no_standby" {
  count = var.standby ? 1 : 0

  bucket = local.no_standby.bucket # through a local, it is read while planning even if the bucket changes
  prefix = local.no_standby.key

  lifecycle {
    postcondition {
      condition     = length(self.keys) == 0
      error_message = "This is no standby any more, and a cluster may run here. Only if none ever has: aws s3 rm s3://${local.bucket}/${local.no_standby.key}"
    }
  }
}

resource "aws_iam_role" "replication" {
  count = local.replicated

  name                 = "${var.name}-replication"
  permissions_boundary = var.permissions_boundary_arn
  tags                 = local.tags

  assume_role_policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Action    = "sts:AssumeRole"
      Principal = { Service = ["s3.amazonaws.com", "batchoperations.s3.amazonaws.com"] }
    }]
  })
}

# The role also serves Batch Replication, which copies the objects that are older than the rule.
resource "aws_iam_role_policy" "replication" {
  count = local.replicated

  name = "replication"
  role = aws_iam_role.replication[0].name
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [
      {
        Effect   = "Allow"
        Action   = ["s3:GetReplicationConfiguration", "s3:ListBucket", "s3:PutInventoryConfiguration"]
        Resource = aws_s3_bucket.store.arn
      },
      {
        Effect   = "Allow"
        Action   = ["s3:GetObjectVersionAcl", "s3:GetObjectVersionForReplication", "s3:GetObjectVersionTagging", "s3:InitiateReplication"]
        Resource = "${aws_s3_bucket.store.arn}/${local.cluster}/*"
      },
      {
        # Without these, replication stops once the bucket has Object Lock, which cannot be turned off again.
        Effect   = "Allow"
        Action   = ["s3:GetObjectLegalHold", "s3:GetObjectRetention"]
        Resource = "${aws_s3_bucket.store.arn}/${local.cluster}/*"
      },
      {
        Effect   = "Allow"
        Action   = ["s3:ReplicateObject", "s3:ReplicateTags"]
        Resource = "${local.replica_bucket_arn}/${local.cluster}/*"
      },
      {
        Effect   = "Allow"
        Action   = ["kms:Decrypt", "kms:Encrypt", "kms:GenerateDataKey"]
        Resource = [local.key_arns["store"], local.replica_key_arn]
      },
    ]
  })
}

resource "aws_s3_bucket_replication_configuration" "store" {
  count = local.replicated

  bucket = aws_s3_bucket.store.id
  role   = aws_iam_role.replication[0].arn

  rule {
    id     = "standby"
    status = "Enabled"

    filter {
      prefix = "${local.cluster}/"
    }

    delete_marker_replication {
      status = "Disabled"
    }

    source_selection_criteria {
      sse_kms_encrypted_objects {
        status = "Enabled"
      }
    }

    destination {
      bucket = local.replica_bucket_arn

      encryption_configuration {
        replica_kms_key_id = local.replica_key_arn
      }
    }
  }

  depends_on = [aws_iam_role_policy.replication, aws_s3_bucket_versioning.store]

  lifecycle {
    precondition {
      condition     = var.replica.region != local.region
      error_message = "The standby is in this cluster's own region: apply it with another AWS_REGION."
    }
  }
}
