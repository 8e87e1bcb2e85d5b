// Package storekey is the layout of a store: the keys that agents and commands use, and the prefixes that IAM policies name.
//
// Stored data, running agents and printed policies depend on these keys, so none may change. To add a key, put it below a prefix that its writers'
// policies already allow, add it to Layout, and run `make golden`.
package storekey

// The prefixes.
const (
	Objects   = "objects/"
	Discovery = "discovery/" // all nodes read, and servers write
	Etcd      = "etcd/"
	Locks     = "locks/" // only servers read and write
	Nodes     = "nodes/" // all nodes write, so its objects are claims
	Audit     = "audit/"
	PKI       = "pki/"
	Public    = PKI + "public/"
	Private   = PKI + "private/" // no rewrite of these falls back on the bucket's encryption
)

// The keys of which a store has one. Layout says what they hold.
const (
	Manifest  = "manifest.json"
	Signature = "manifest.minisig"
	Cluster   = "cluster.yaml"
	PruneLock = Objects + "prune.lock" // every publisher may write there

	Seeds   = Discovery + "seeds.json"
	Keyring = Discovery + "keyring.json"
	Network = Discovery + "network.json"
	Rollout = Discovery + "rollout.json"
	Running = Discovery + "running.json"
	Held    = Discovery + "held.json"

	RestartLock   = Locks + "turn.json"
	Departures    = Locks + "departures.json"
	Replacements  = Locks + "replacements.json"
	FailoverProbe = Locks + "failover-probe"

	EncryptionConfig = Private + "encryption-config.yaml"
	PublishedKeys    = Private + "published-keys.txt"
	PKISelfTest      = Private + "conditional-writes"
	DoctorSelfTest   = Nodes + "doctor/conditional-writes"
)

// Object returns the key of a published file.
func Object(sha256 string) string { return Objects + sha256 }

// Publication returns the key at which a manifest remains after a newer one is published.
func Publication(id string) string { return Object(id) + ".json" }

// SignatureOf returns the key of a publication's first signature.
func SignatureOf(id string) string { return Object(id) + ".minisig" }

// Signer returns where a signing key's signatures are if another key has signed first. Below the prefix, each has
// the key of SignatureOf.
func Signer(keyID string) string { return Objects + "keys/" + keyID + "/" }

// Previous returns the key of the ID of the publication that a bundle has replaced.
func Previous(id string) string { return Object(id) + ".previous" }

// Arrival returns the key of the time at which a bundle was published. Its manifest has the time at which it was made.
func Arrival(id string) string { return Object(id) + ".arrival" }

// Lineage returns the key of an etcd cluster's lineage.
func Lineage(cluster string) string { return Etcd + cluster + "/lineage.json" }

// Backups returns the prefix of an etcd cluster's backups. Package backup names the objects below it.
func Backups(cluster string) string { return Etcd + cluster + "/backups/" }

// History returns the prefix of an etcd cluster's history. It is outside Backups, which a restore lists. It still matches
// etcd/*/backups/*, where the policies of all releases let masters delete.
func History(cluster string) string { return Etcd + cluster + "/history/backups/" }

// Drill returns the key of the last test restore's result. Storing it keeps a new leader from repeating the test.
func Drill(cluster string) string { return Etcd + cluster + "/drill.json" }

// EtcdSelfTest returns the key with which a master tests one ability of the store.
func EtcdSelfTest(cluster, ability string) string { return Etcd + cluster + "/selftest-" + ability }

// Closure returns the key of the revision at which an etcd cluster's last member has ended.
func Closure(cluster string) string { return Locks + "closed-" + cluster + ".json" }

// Bulletins is the prefix of the servers' bulletins.
const Bulletins = Locks + "status/"

// Bulletin returns the key of a server's bulletin.
func Bulletin(instance string) string { return Bulletins + instance + ".json" }

// ServerLog returns the key of a server's last log lines. Minions may not read them.
func ServerLog(instance string) string { return Locks + "logs/" + instance + ".txt" }

// NodeLog returns the key of the last log lines of any other node.
func NodeLog(instance string) string { return Nodes + instance + "/log.txt" }

// Troubles returns the prefix of the troubles that nodes post on a date, such as 2026-12-31.
func Troubles(date string) string { return Nodes + "trouble/" + date + "/" }

// Reports returns the prefix where workers report on a publication while they cannot reach their Node.
func Reports(publication string) string { return Nodes + "rollout/" + publication + "/" }

// Timeline returns the key of an instance's boot timeline.
func Timeline(instance string) string { return Nodes + instance + "/boot.json" }

// Authority returns the key of a certificate authority's record.
func Authority(name string) string { return Private + name + ".json" }
