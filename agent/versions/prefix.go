package versions

import (
	"context"
	"fmt"
	"maps"
	"path"

	"rekindle/agent/config"
	"rekindle/agent/store"
)

const prefixFlag = "etcd-prefix"

// prefixOf returns the path in etcd below which the API server keeps all objects.
func prefixOf(k config.Kubernetes) string {
	if custom := k.APIServer.ExtraArgs[prefixFlag]; custom != nil {
		return path.Join("/", *custom)
	}
	return "/registry"
}

// EtcdPrefix returns the prefix that a cluster's objects have, or "" if its store does not say.
func EtcdPrefix(ctx context.Context, records store.Records) (string, error) {
	runs, err := Read(ctx, records)
	if err != nil || runs.Networks == nil {
		return "", err
	}
	return runs.Networks.EtcdPrefix, nil
}

// restrictPrefix keeps the prefix that the cluster's objects have. With another one, a master would be healthy, and serve an empty cluster.
func (n Networks) restrictPrefix(k *config.Kubernetes) (refused []error) {
	wanted := prefixOf(*k)
	if n.EtcdPrefix == "" || wanted == n.EtcdPrefix {
		return nil
	}

	flags := map[string]*string{}
	maps.Copy(flags, k.APIServer.ExtraArgs)
	flags[prefixFlag] = &n.EtcdPrefix
	k.APIServer.ExtraArgs = flags
	return []error{fmt.Errorf("kubernetes.apiServer.extraArgs: %s %s: the cluster's objects are below %s: restore that value",
		prefixFlag, wanted, n.EtcdPrefix)}
}
