# Scaling the cluster to zero: see docs/guides/sleep.md. The pools go first, because their drains need the API.

locals {
  master_count = var.sleep == "all" ? 0 : module.settings.masters.count
  pool_sizes = { for name, pool in module.settings.pools : name => {
    min = var.sleep == "none" ? pool.min_size : 0
    max = var.sleep == "none" ? coalesce(pool.max_size, pool.min_size) : 0
  } }

  schedule     = module.settings.sleep_schedule
  has_schedule = local.schedule != null && local.launches && var.sleep == "none" && local.master_count > 0

  # Another name replaces an action. The provider would keep a changed action's next time (terraform-provider-aws#38983).
  schedule_id = substr(sha256(jsonencode(local.schedule)), 0, 8)
}

# A maximum of 0 keeps the cluster autoscaler from waking a pool.
resource "aws_autoscaling_schedule" "sleep" {
  for_each = { for name in keys(local.launched) : name => name == "master" if local.has_schedule }

  scheduled_action_name  = "${each.key}-sleep-${local.schedule_id}"
  autoscaling_group_name = each.value ? aws_autoscaling_group.master[0].name : aws_autoscaling_group.pool[each.key].name
  recurrence             = "${each.value ? 30 : 0} ${local.schedule.sleep_hour} * * *"
  time_zone              = local.schedule.time_zone
  min_size               = 0
  max_size               = each.value ? local.master_count + 1 : 0
  desired_capacity       = 0
}

# The minimum raises the desired capacity. So a pool that is awake already keeps its size.
resource "aws_autoscaling_schedule" "wake" {
  for_each = aws_autoscaling_schedule.sleep

  scheduled_action_name  = "${each.key}-wake-${local.schedule_id}"
  autoscaling_group_name = each.value.autoscaling_group_name
  recurrence             = "${each.key == "master" ? 0 : 5} ${local.schedule.wake_hour} * * ${local.schedule.wake_days}"
  time_zone              = local.schedule.time_zone
  min_size               = each.key == "master" ? local.master_count : local.pool_sizes[each.key].min
  max_size               = each.key == "master" ? local.master_count + 1 : local.pool_sizes[each.key].max
  desired_capacity       = -1
}
