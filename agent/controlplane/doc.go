// Package controlplane is what the agent does for the API server and through it. It has no code of its own:
//   - aside takes a master out of service for planned work
//   - etcdcheck keeps an API server from an etcd without the cluster's objects
//   - kms encrypts Secrets
//   - auditlog copies the audit log to the store
//   - nodecontroller keeps the Nodes in line with EC2
//   - addons applies the cluster's add-ons
package controlplane
