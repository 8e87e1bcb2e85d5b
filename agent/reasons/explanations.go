package reasons

// Explanation summarises a reason. docs/status.md has the details.
type Explanation struct {
	Reason  Reason
	Meaning string // one clause
	Hint    string // default advice for errors without their own hint; empty if no action is needed
}

// Hint returns the default advice for r.
func (r Reason) Hint() string {
	for _, e := range All() {
		if e.Reason == r {
			return e.Hint
		}
	}
	return ""
}

// All explains every reason, in the order of reasons.go.
func All() []Explanation {
	return []Explanation{
		{Booting, "the agent is bringing the node up", ""},
		{Ready, "the node matches its plan", ""},
		{ConfigInvalid, "a layer of the configuration does not parse, or contradicts another",
			"run `rekindle check FILE` on the layer that the message names, correct it, and relaunch the instance or restart the agent"},
		{IMDSUnreachable, "the instance metadata service gave no usable answer",
			"check that the instance has its metadata endpoint enabled and a hop limit of 2 if the agent runs in a container: aws ec2 " +
				"modify-instance-metadata-options --http-endpoint enabled"},
		{RoleUnknown, "neither the configuration nor a tag gives the node a role",
			"tag the instance with rekindle:role (propagated from its Auto Scaling group), or set `role` in user-data"},
		{TagsAccessDenied, "the agent may not read the instance's tags",
			"enable tags in instance metadata (--instance-metadata-tags enabled), or allow ec2:DescribeTags to the instance's role"},
		{CredentialsMissing, "the instance has no usable AWS credentials",
			"attach an instance profile whose role may read the store (s3:GetObject, s3:ListBucket)"},
		{NetworkDown, "the machine has no link, address or default route", "check `networkctl status` and the subnet's route table"},
		{StoreUnreachable, "neither the store nor a mirror answered",
			"check the S3 gateway endpoint, the subnet's route table and security group, then the store's URL"},
		{StoreAccessDenied, "the store denied access",
			"allow s3:GetObject and s3:ListBucket on the store to the instance's role, and kms:Decrypt if the bucket is encrypted with your own key"},
		{AssetCorrupt, "every source has an asset whose digest differs from the published one",
			"publish it again with `rekindle publish DIR STORE`, and find out who changed the object"},
		{AssetMissing, "an asset that the role needs is not published",
			"add it to the directory that you publish, and run `rekindle publish DIR STORE`"},
		{ManifestSignatureInvalid, "the manifest's signature does not match the configured key",
			"sign with `rekindle publish --sign KEY`, or correct the public key in the configuration; if neither changed, treat the store as " +
				"tampered with"},
		{PlanInvalid, "the role cannot be rendered with this configuration on this node",
			"reproduce it with `rekindle plan --config FILE --facts FILE`, then correct the role or the configuration"},
		{UnitFailed, "a systemd unit failed to start, or stopped", "read `journalctl -u UNIT`; the agent restarts the unit by itself"},
		{ApplyFailed, "the agent could not make a change to the machine",
			"check the path in the message; `rekindle plan --diff` shows what is left to change"},
		{DiskFull, "a file system is full", "check `df -h` and `df -i`, and give the instance a larger volume"},
		{VolumeMissing, "a volume that the configuration names is not there, and the node starts nothing without it",
			"follow the message; the agent never detaches a volume, and tries again by itself"},
		{VolumeUnusable, "a volume is attached, but cannot be mounted; the agent formats only blank ones",
			"follow the message, or read `journalctl -u 'rekindle-volume-*'`; the agent tries again by itself"},
		{EtcdBlocked, "the agent does not start etcd, because that could lose or fork the cluster's data",
			"follow the message; nothing was deleted, and the agent tries again by itself"},
		{PKIBlocked, "the agent does not use or create a certificate authority, because the cluster could end up with two",
			"follow the message; no key was deleted or replaced, and the agent tries again by itself"},
		{JoinUnreachable, "no master answered the node's request for certificates",
			"check that a master is ready, and that its security group admits this node on TCP port 3988"},
		{JoinRefused, "a master refused to sign the node's certificates",
			"follow the message; the master's journal has the reason as well, and the node asks again by itself"},
		{APIServerSilent, "the API server does not answer this node, so the state of its Node is unknown",
			"run `rekindle status` on a master, and let its security group admit this node on the API server's port"},
		{NodeRefused, "the API server rejects the kubelet's certificate",
			"run `rekindle pki check` on this node, and compare its authority's fingerprint with that of a master (`rekindle status`)"},
		{NodeNotRegistered, "the kubelet has not registered its Node", "read `journalctl -u kubelet`"},
		{NodeNetworkNotReady, "the pod network is not ready, so pods get no addresses",
			"check /etc/cni/net.d and network.mode; with `none`, install a CNI plugin of your choice"},
		{NodeNotReady, "Kubernetes reports the Node as not ready, or etcd, a static pod or a new pod does not work",
			"read the message, and `journalctl -u kubelet -u containerd`"},
		{NodeUninitialized, "the Node is not initialised yet, so it takes no pods",
			"wait a minute; then check the cloud controller manager if you installed one, otherwise `journalctl -u rekindle -g nodes` on the masters"},
		{DeadlineExceeded, "a wait timed out", "the message names what the agent waited for; it tries again by itself"},
		{Interrupted, "the agent was stopped before it had finished", "start it again: systemctl start rekindle"},
		{Unknown, "an error without a reason code", "read `journalctl -u rekindle`, and report the error: every error should have a reason code"},

		{AssetsUnverified, "assets came from a prefix without a manifest (`assets.unverified: true`)",
			"publish with `rekindle publish DIR STORE`, and remove assets.unverified"},
		{ManifestStale, "the agent uses a manifest that it read earlier: no source answers, a mirror lags, an old manifest was put back, or the newest is unusable",
			"check that this subnet can reach the store and that mirrors are up to date; `rekindle rollout status STORE` shows the newest publication"},
		{StoreIncomplete, "something that a new node needs is missing from the store, archived, damaged, denied or not signed",
			"run `rekindle publish` again, with every signing key in use; docs/store.md has the other repairs"},
		{InstanceTypeUnknown, "the agent does not know how many addresses this instance type has, and assumes 110 pods",
			"set node.maxPods, or use a newer agent"},
		{UserDataNearLimit, "the user-data is close to EC2's limit of 16384 bytes", "move what all nodes share into cluster.yaml in the store"},
		{ConfigWarning, "a setting works, but is outdated or probably a mistake",
			"run `rekindle check FILE`, which names the line and what to write instead"},
		{PlanWarning, "the plan works, but leaves something out", "read the message; `rekindle plan` prints the plan"},
		{ChangeRefused, "the agent does not apply a changed setting, because the running cluster cannot take it, or not yet",
			"follow the message; if masters have to change first, wait until they have"},
		{ChangeUnusable, "this node cannot use the newest publication, and keeps the one before",
			"correct what the message names and run `rekindle publish` again, or run `rekindle rollout undo STORE`"},
		{ChangeFailed, "a node became unhealthy with the newest publication, so this node runs the one before",
			"correct what the message names and run `rekindle publish` again, or run `rekindle rollout undo STORE`; " +
				"if the cause was outside the publication, run `rekindle rollout retry STORE`"},
		{TurnAwaited, "a restart is due, and this node waits for its turn; it keeps running as before",
			"nothing while other nodes restart; otherwise follow the message"},
		{DriftRepaired, "somebody changed the machine by hand, and the agent reverted the change",
			"make the change in the configuration or in an overlay instead"},
		{CertificateNotRenewed, "a certificate is due for renewal and could not be renewed; the old one is still valid",
			"read the message; `rekindle pki check` shows when the certificate expires"},
		{JoinNotServed, "this master does not sign certificates for new nodes", "read the message; no other process may use TCP port 3988"},
		{MetricsNotServed, "the agent cannot serve its metrics, so Prometheus does not see this node",
			"free the port, or set metrics.listen to another address or to off, then run systemctl restart rekindle"},

		{NodePressure, "the kubelet is short of disk, memory or process IDs, and evicts pods",
			"check `df -h` and `free`; use a larger instance, or set the pods' requests to what they use"},
		{InstanceEnding, "this instance is about to end, and the agent moves its pods to other nodes",
			"nothing, unless a pod cannot move: the waits name it, and its disruption budget decides"},
		{ElasticIPMissing, "this node has no elastic IP address with the tag that addresses.elasticIP names; the rest of the node works",
			"allocate another one with this tag, or disassociate one that is not needed: the node takes it within a minute"},
		{NetworkInterfaceMissing, "this node does not answer on a network interface with the tag that addresses.networkInterface names; the rest of the node works",
			"follow the message; if no interface is free, create one with this tag in the zone of this node: the node takes it within a minute"},
		{VolumeUnused, "a volume is configured for a directory that already has data, so the node does not use the volume",
			"replace the instance: the next one uses the volume from the start"},
		{InstanceEventAhead, "EC2 has announced something that may stop or restart this instance later",
			"nothing: the agent moves the pods in time; or replace the instance when it suits you"},
		{HealthCheckFailed, "a health check fails, and the message says which one, since when, and what the agent does next",
			"follow the message; `rekindle health` runs the checks again"},
		{ReplacementAsked, "this node asks its Auto Scaling group for another machine, because a restart did not fix it",
			"nothing, unless the message says why the masters do not grant it; to replace the node yourself, terminate its instance"},
		{AddonFailed, "an add-on could not be applied, or the store's add-ons could not be read",
			"correct what the message names; if that is a file, run `rekindle publish` again; the agent keeps trying"},

		{GossipOff, "this node does not take part in gossip, so it and the other nodes find each other more slowly",
			"read the message; without a key, let the instance's role read the one that discovery.gossip.keyring names, or " +
				"discovery/keyring.json in the store; no other process may use TCP and UDP port 3987"},
		{OverlayOff, "pods on this node cannot reach pods on some or all other nodes",
			"read the message; no other process may use UDP port 3989, and the kernel needs its module vxlan"},
		{NoMasterKnown, "the agent knows of no live master, so nothing on this node reaches the API server",
			"check that a master runs (`rekindle status` there), and that its security group admits this node on TCP and UDP port 3987 and TCP " +
				"port 6443"},
		{APIProxyOff, "the node's proxy to the API servers does not accept connections, so the kubelet reaches none of them",
			"read the message; no other process may listen on the proxy's address"},
		{APIUnreachable, "the agent knows masters, but none has an API server that is ready and reachable",
			"run `rekindle status` on a master, and let its security group admit this node on the API server's port"},
		{Route53Denied, "Route 53 denies the agent access to the cluster's zone; the names in /etc/hosts still work",
			"allow route53:ListResourceRecordSets, route53:ChangeResourceRecordSets, route53:GetHostedZone and route53:ListHostedZonesByName " +
				"to the masters' role, or set discovery.mode to gossip"},
		{Route53ZoneUnusable, "no hosted zone can hold the cluster's names",
			"set discovery.zoneID to a private zone that contains the cluster's domain, or discovery.mode to gossip"},
		{Route53NameForeign, "the zone already has one of the cluster's names, from somebody else; the agent leaves it alone",
			"delete the record that the message names, if nobody needs it; the agent writes its own within minutes"},

		{PodNetworkMissing, "pods on this node get no addresses, or not those that network.mode asks for",
			"follow the message; `rekindle plan` shows the network that the node should have"},
		{PodNetworkUnknown, "the agent cannot read whether the cluster brought its own CNI plugin, so it sets up no pod network",
			"allow s3:GetObject on discovery/* in the store to the instance's role, and s3:PutObject to masters, or set network.mode"},

		{EtcdRecordGone, "etcd runs, but its lineage is missing from the store, so a replaced master could not join",
			"restore etcd/*/lineage.json from the bucket's older versions, or run `rekindle etcd adopt`"},
		{EtcdRecordUnknown, "the agent cannot read etcd's lineage, so it only starts members that have their data",
			"allow s3:GetObject, s3:PutObject and s3:ListBucket on the store to the instance's role, and check the route to the store"},
		{EtcdNoBackup, "the store has no backup of etcd since its last restore; losing all masters would lose what was written since",
			"follow the message; `rekindle etcd snapshot` takes a backup by hand"},
		{EtcdBackupFailing, "no full backup of etcd succeeded for three intervals",
			"follow the message; backups need s3:PutObject and s3:AbortMultipartUpload on the store, and room in etcd.backup.spoolDir"},
		{EtcdDeltaLag, "the last minutes of etcd's writes are not in the store; losing all masters would lose them",
			"read the message; check the route to the store, and how much is written to etcd"},
		{EtcdDrillFailed, "the last test restore of the newest backup failed",
			"run `rekindle etcd verify` on the backup, and keep older ones until a test restore succeeds"},
		{EtcdMembersDiffer, "etcd's members have different data at the same revision",
			"terminate the instance of the member that the message names, and a new member replaces it; if it names none, compare the members " +
				"with a backup (`rekindle etcd verify`)"},
		{EtcdAlarm, "etcd raised an alarm: with NOSPACE it rejects writes, with CORRUPT a member's data is damaged",
			"follow the message; for NOSPACE, delete keys that nobody needs, or raise etcd.quotaBytes"},
		{EtcdDataSetAside, "the agent moved a member's unusable data next to the data directory",
			"once the cluster has all its data, delete the directory that the message names"},

		{EtcdRecordSuspect, "etcd runs, but its lineage is a copy from another store or is out of date, so a replaced master could not join",
			"follow the message; docs/disaster-recovery.md has the cases"},
		{EtcdOldStoreUnfenced, "the cluster has failed over, and masters could still run a second one on its old store",
			"terminate the old masters; once the old store answers, run `rekindle etcd failover` on the new one again"},
		{EtcdReplicaUnknown, "the agent cannot read the replica's lineage and would miss a failover, or both regions serve the same generation",
			"allow s3:GetObject on etcd/*/lineage.json in etcd.replica.store, and check etcd.replica.region and the route to it"},
		{EtcdNoRoomToRescue, "the disk has little or no room for the copies of etcd's database that a rescue or a rollback makes",
			"give the volume at least four times the size of the database, or delete data that was set aside"},
		{EtcdBackupsLocked, "Object Lock or a policy keeps expired backups and deltas, which costs storage",
			"nothing, if you want that; otherwise shorten the bucket's retention, or allow s3:DeleteObjectVersion on etcd/*/backups/*"},
		{EtcdHistoryFailing, "the history of writes cannot be kept up, and may get a gap",
			"mend what the message names; masters need to write and delete etcd/*/history/backups/*"},

		{AgentNotRunning, "the agent has stopped, so this status is out of date",
			"start it with `systemctl start rekindle`, and read `journalctl -u rekindle` for why it stopped"},
		{AgentSilent, "the agent runs, but has stopped updating its status",
			"check for a full /run, or a frozen or overloaded machine; `journalctl -u rekindle` says whether writing failed"},
	}
}
