output "store" {
  description = "The cluster's store"
  value       = module.cluster.store
}

output "builder_subnet_id" {
  description = "A subnet for the AMI's builder"
  value       = module.vpc.public_subnet_ids[0]
}

output "cluster" {
  description = "All outputs of the module"
  value       = module.cluster
}

output "user_data" {
  description = "The user-data of each group, for `rekindle diff --user-data`"
  value       = module.cluster.user_data
}
