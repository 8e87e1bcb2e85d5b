package storekey

// Entry describes a key, or a prefix. Words in capitals stand for the parts that vary.
type Entry struct{ Key, Holds string }

// Layout returns all that a store can have.
func Layout() []Entry {
	return []Entry{
		{Manifest, "the newest publication: the path, size and digests of each file"},
		{Signature, "its signature, if it is signed"},
		{Cluster, "a copy of the newest configuration, for commands and for a store without a manifest"},
		{Object("SHA256"), "a published file, by its content"},
		{Publication("ID"), "the manifest of one publication"},
		{SignatureOf("ID"), "its first signature"},
		{Signer("KEY"), "signatures that were added with another signing key"},
		{Previous("ID"), "the publication that a bundle has replaced"},
		{Arrival("ID"), "when a bundle was published, and by whom"},
		{PruneLock, "the lock that `rekindle prune` holds"},
		{Lineage("NAME"), "the lineage record of the etcd cluster `main` or `events`"},
		{Backups("NAME") + "GENERATION/TIME-REVISION/", "one backup: `snapshot.zst`, `manifest.json`, `deltas/`, and `reason-*` if it was not scheduled"},
		{History("NAME"), "older deltas, joined into segments"},
		{Drill("NAME"), "the result of the last test restore"},
		{EtcdSelfTest("NAME", "*"), "a test of conditional writes, before etcd is created"},
		{Authority("NAME"), "a CA record, with its private keys"},
		{EncryptionConfig, "the keys for Secrets that a cluster has brought with it"},
		{PublishedKeys, "where the public keys of service account tokens are published"},
		{PKISelfTest, "a test of conditional writes, before the first CA is created"},
		{Public, "what nodes trust: `NAME.crt` of each CA, and `service-account.pub`"},
		{Seeds, "the masters' addresses"},
		{Keyring, "the keys of gossip, unless the configuration names another place"},
		{Network, "who provides the pod network"},
		{Rollout, "the roll-out record"},
		{Running, "the versions and settings that the cluster runs"},
		{Held, "what running pods hold: the domain, the networks, and the issuers and audiences of tokens"},
		{RestartLock, "the lock that lets one master restart at a time"},
		{Departures, "the masters that are leaving etcd"},
		{Replacements, "the instances that were replaced as unhealthy"},
		{Closure("NAME"), "the revision at which the last master ended in order"},
		{Bulletin("INSTANCE"), "a master's state, for `rekindle status STORE`"},
		{ServerLog("INSTANCE"), "the last log lines of a master that has had trouble, or has gone back"},
		{FailoverProbe, "a test that two names do not mean the same store"},
		{Timeline("INSTANCE"), "the timeline of a node's boot"},
		{NodeLog("INSTANCE"), "the last log lines of another node that has had trouble, or has gone back"},
		{Troubles("DATE"), "the reports of nodes in trouble"},
		{Reports("ID"), "minions' reports on a publication, while the API is away"},
		{DoctorSelfTest, "the test of conditional writes by `rekindle doctor`"},
		{Audit + "YEAR/MONTH/DAY/HOUR/", "the audit log, as compressed JSON lines"},
	}
}
