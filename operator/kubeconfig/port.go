package kubeconfig

import (
	"cmp"
	"context"

	"rekindle/agent/config"
	"rekindle/agent/node"
	"rekindle/agent/store"
)

// Port returns the port on which masters serve the API, by the given settings or else by the store's.
func Port(ctx context.Context, records store.Records, given *config.Config) string {
	data, _, _ := records.Get(ctx, node.ClusterFile) // a user who may not read it gets the default
	published := config.Resolve(config.Layer{Name: node.ClusterFile, Data: data}).Readable
	of := func(c *config.Config) *string { return c.Kubernetes.APIServer.ExtraArgs["secure-port"] }
	return *cmp.Or(of(given), of(published), new("6443"))
}
