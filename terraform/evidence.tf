# What an auditor asks for: a lock on the audit log, and a log of who has read the store.

locals {
  audit_config = merge(
    var.audit_logs ? { upload = true } : {},
    var.encrypt_audit_logs ? { kmsKey = local.key_arns["store"] } : {},
    var.audit_log_lock_days != null ? { lockDays = var.audit_log_lock_days } : {},
  )

  # Masters keep their lock's time until they are replaced, and their uploads must not be denied meanwhile.
  longest_lock = max(coalesce(var.audit_log_lock_days, 0), try(local.applied["master"].longest_lock, 0))

  logs_access = var.access_log_days == null ? 0 : 1
}

# The masters lock each object of the audit log. A default retention would also lock the backups that they prune.
resource "aws_s3_bucket_object_lock_configuration" "store" {
  count = var.audit_log_lock_days == null ? 0 : 1

  bucket = aws_s3_bucket_versioning.store.bucket

  depends_on = [aws_s3_bucket_lifecycle_configuration.store, aws_s3_bucket_policy.store] # S3 refuses concurrent changes to a bucket
}

resource "aws_s3_bucket" "access_log" {
  count = local.logs_access

  bucket        = "rekindle-access-log-${substr(sha256(local.bucket), 0, 16)}" # the store's name may have all 63 characters
  force_destroy = var.force_destroy
  tags          = local.tags
}

resource "aws_s3_bucket_policy" "access_log" {
  count = local.logs_access

  bucket = aws_s3_bucket.access_log[0].id
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [
      {
        Effect    = "Allow"
        Principal = { Service = "logging.s3.amazonaws.com" }
        Action    = "s3:PutObject"
        Resource  = "${aws_s3_bucket.access_log[0].arn}/*"
        Condition = { ArnLike = { "aws:SourceArn" = aws_s3_bucket.store.arn }, StringEquals = { "aws:SourceAccount" = local.account } }
      },
      {
        Effect    = "Deny"
        Principal = "*"
        Action    = "s3:*"
        Resource  = [aws_s3_bucket.access_log[0].arn, "${aws_s3_bucket.access_log[0].arn}/*"]
        Condition = { Bool = { "aws:SecureTransport" = "false", "aws:PrincipalIsAWSService" = "false" } }
      },
    ]
  })
}

resource "aws_s3_bucket_lifecycle_configuration" "access_log" {
  count = local.logs_access

  bucket = aws_s3_bucket_policy.access_log[0].bucket

  rule {
    id     = "access-logs"
    status = "Enabled"

    filter {}

    expiration {
      days = var.access_log_days
    }
  }
}

resource "aws_s3_bucket_logging" "store" {
  count = local.logs_access

  bucket        = aws_s3_bucket_lifecycle_configuration.store.bucket
  target_bucket = aws_s3_bucket_policy.access_log[0].bucket
  target_prefix = "${local.cluster}/"

  depends_on = [aws_s3_bucket_object_lock_configuration.store, aws_s3_bucket_policy.store]
}
