package preview

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"rekindle/agent/config"
	"rekindle/agent/versions"
	"rekindle/operator/directory"
)

// finalSettings names the changes of the masters' settings that the cluster cannot take back. Masters judge them with versions.OneWay.
func finalSettings(was, next directory.Content) (all []string) {
	if !was.HasSettings() {
		return nil
	}
	old, now := was.Config("master", "").Readable, next.Config("master", "").Readable

	if directory.IsLaterMinor(now.Kubernetes.Version, old.Kubernetes.Version) {
		for _, why := range obstacles(next) {
			all = append(all, "Kubernetes "+now.Kubernetes.Version+" is a new minor version without a way back: "+why)
		}
	}
	if oldest := now.Kubernetes.APIServer.ExtraArgs[versions.MinCompatibility]; oldest != nil && !directory.IsLaterMinor(now.Kubernetes.Version, *oldest) &&
		!reflect.DeepEqual(oldest, old.Kubernetes.APIServer.ExtraArgs[versions.MinCompatibility]) {
		all = append(all, versions.MinCompatibility+" "+*oldest+" lets API servers store what the minor version before it cannot read")
	}
	if directory.IsLaterMinor(now.Etcd.Version, old.Etcd.Version) {
		all = append(all, "etcd "+now.Etcd.Version+" is a new minor version: once all members run it, they cannot go back")
	}
	for _, key := range now.Kubernetes.EncryptionKeys {
		if key != config.Unencrypted && !slices.Contains(old.Kubernetes.EncryptionKeys, key) {
			all = append(all, "the key "+key+" is needed for as long as Secrets or backups are encrypted with it")
		}
	}
	if old.Network.Mode != now.Network.Mode {
		all = append(all, "network.mode "+now.Network.Mode+" needs every node replaced, and so does going back")
	}
	if !slices.Equal(old.Kubernetes.PodCIDRs, now.Kubernetes.PodCIDRs) {
		all = append(all, fmt.Sprintf("the pod network %s cannot shrink again", strings.Join(now.Kubernetes.PodCIDRs, " and ")))
	}
	return append(all, finalTokens(was, next)...)
}

// Impossible returns the changes of versions and networks that a cluster which runs was would refuse, if next describes the same cluster.
func Impossible(was, next directory.Content) (all []string) {
	old, now := was.Config("master", "").Readable, next.Config("master", "").Readable
	if old.Cluster != now.Cluster || old.Kubernetes.Version == "" {
		return nil
	}

	networks := versions.NetworksOf(old.Kubernetes)
	master := versions.Server{Kubernetes: old.Kubernetes.Version, NodeVersion: old.Kubernetes.NodeVersion, Etcd: old.Etcd.Version}
	running := versions.Record{Servers: versions.Fallback("base", master, nil).Servers, ReadableFrom: config.MinorOf(master.Kubernetes) - 1}
	limited := running
	limited.Networks = &networks
	wanted := *now // Restrict changes it
	refused, _ := limited.Restrict(&wanted, versions.Node{API: true, Etcd: true, InTurn: true})
	for _, why := range refused { // the error only adds that there is nothing to fall back to
		all = append(all, why.Error())
	}
	return append(all, Store{Newest: was, Running: running, assumed: true}.againstPods(next)...)
}
