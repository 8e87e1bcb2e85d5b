package convert

import (
	"fmt"
	"time"
)

func (c *converter) kopsEtcd(clusters *field) {
	for _, cluster := range clusters.items() {
		name := cluster.get("name")
		cluster.rename(clusters.path + "." + name.String())
		switch name.String() {
		case "main":
			c.skip(name, sameHere)
			if cluster.get("version") == nil {
				c.todo("etcd", "set etcd.version to the one that etcd runs, or convert the state store, which has it")
			}
		case "events":
			c.set(name, at("etcd.clusters"), []string{"main", "events"})
		default:
			c.person(cluster, "masters run only main and events: move its user off it first, such as Cilium to CRDs")
		}
		c.kopsEtcdSettings(cluster)
	}
}

// kopsEtcdSettings converts one cluster's settings. Both clusters share them here, so a difference needs a person.
func (c *converter) kopsEtcdSettings(cluster *field) {
	c.etcdVersion(cluster.get("version"))
	for _, timer := range [][2]string{{"heartbeatInterval", "heartbeat-interval"}, {"leaderElectionTimeout", "election-timeout"}} {
		if d, err := time.ParseDuration(cluster.get(timer[0]).String()); err == nil {
			c.set(cluster.get(timer[0]), at("etcd.extraArgs").key(timer[1]), fmt.Sprint(d.Milliseconds()))
		}
	}

	manager := cluster.get("manager")
	if days, ok := manager.get("backupRetentionDays").count(); ok {
		c.set(manager.get("backupRetentionDays"), at("etcd.backup.keep.daily"), fmt.Sprint(24*days, "h"))
	}
	c.setText(manager.get("backupInterval"), at("etcd.backup.interval"))
	c.person(manager.get("env"), "put options of etcd into etcd.extraArgs, and retention times into etcd.backup.keep")
	c.person(manager.get("listenMetricsURLs"), etcdMetrics)
	c.skipAll(manager, "the agent replaces etcd-manager", "image", "logLevel", "discoveryPollInterval")
	c.usable(manager)

	c.skip(cluster.get("backups.backupStore"), otherStore)
	c.skipUsual(cluster, usual{"cpuRequest": "100m 200m 300m", "memoryRequest": "100Mi", "image": "", "provider": "Manager"},
		"set it in etcd's pod with `patches`, if you need it")
	for _, member := range cluster.get("etcdMembers").items() {
		c.skipAll(member, "each master runs a member", "name", "instanceGroup")
		c.skipUsual(member, usual{"encryptedVolume": "true", "volumeType": "gp3", "volumeSize": "20", "volumeIops": "3000",
			"volumeThroughput": "125", "kmsKeyId": ""}, "etcd is on the masters' root volume: set that in the variable masters, or see docs/guides/volumes.md")
	}
}

const etcdMetrics = "etcd's metrics are on loopback: open them as in the recipe for Prometheus in docs/reference/addons.md"
