// Package publications publishes a table of mistakes to clusters of simulated nodes, and loses nodes while each one waits. It uses the real
// agent, real etcd processes and a real S3 server. test/machine/kubernetes repeats some of the cases on real Kubernetes.
//
// To add a mistake, add a row to table_test.go. Run one with -args -only NAME.
package publications
