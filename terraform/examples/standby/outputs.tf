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

output "as_replica" {
  description = "The variable replica in the example production"
  value       = module.cluster.as_replica
}
