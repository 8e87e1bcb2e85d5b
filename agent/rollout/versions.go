package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/controlplane/kms"
	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/status/reasons"
	"rekindle/agent/versions"
)

// readRecordTimeout bounds reading the cluster's running versions. On timeout a node falls back to its own last versions.
const readRecordTimeout = 2 * time.Second

// environmentPath is where the last plan left its versions.
const environmentPath = "/etc/rekindle/env"

// Admit is called with the running record before a plan for an API server is restricted. It returns why a new KMS key cannot be used.
type Admit func(ctx context.Context, n *node.Node, record versions.Record) error

// Allowed returns the plan, restricted to the changes that the cluster can accept. A version change may be deferred or refused. It writes
// nothing to the store. A caller that goes on to apply the plan passes ReserveKey; others pass nil.
func (r *Coordinator) Allowed(ctx context.Context, n *node.Node, want *plan.Plan, admit Admit) (*plan.Plan, error) {
	_, api := node.OwnServer(want)
	ran, ranKeys := r.lastApplied()
	self := versions.Node{Instance: n.Facts.Instance.ID, API: api, Etcd: len(want.Etcd) > 0, Ran: ran}
	record, err := r.readRecord(ctx, n, ran, ranKeys)
	if err != nil {
		r.Logger.Info("cannot read the cluster's running versions", "error", err)
	}
	if own := record.Servers[self.Instance]; record.EtcdUpgraded(self.Instance, ran.Etcd) && (r.Follower.served.Load() || servesEtcd(ctx, want)) {
		own.Etcd = ran.Etcd // a trial has changed the data's format, so the version stays if the node goes back
		record.Servers[self.Instance] = own
	}
	if api && record.MovedIn && len(n.Config.Kubernetes.EncryptionKeys) > 0 {
		self.Moving = mayHaveForeignServers(ctx, n, ran)
	}
	if api && admit != nil {
		self.KeyError = admit(ctx, n, record)
	}
	if self.KeyError != nil && len(record.Servers) == 0 { // a new cluster waits instead of storing plain Secrets
		return nil, reasons.Fail(reasons.ChangeRefused, "correct kubernetes.encryptionKeys or the key policy: see docs/guides/encrypt.md", self.KeyError)
	}
	allowed := n.Config
	refused, err := record.Restrict(&allowed, self)
	if err != nil {
		return nil, reasons.Fail(reasons.ConfigInvalid, "", err)
	}
	r.Recorder.Resolve(reasons.ChangeRefused)
	for _, why := range refused {
		r.Recorder.Warn(reasons.ChangeRefused, "", why.Error())
	}
	if allowed.Kubernetes.Version != n.Config.Kubernetes.Version {
		r.borrow(ctx, n, allowed.Kubernetes.Version)
	}
	if allowed.Etcd.Version != n.Config.Etcd.Version {
		r.borrow(ctx, n, allowed.Etcd.Version)
	}
	if len(refused) > 0 || !slices.Equal(allowed.Kubernetes.EncryptionKeys, n.Config.Kubernetes.EncryptionKeys) {
		if want, err = n.Plan(allowed); err != nil {
			return nil, reasons.Fail(reasons.PlanInvalid, "publish the assets of the running versions along with the new ones",
				fmt.Errorf("%w (this node stays with what the cluster runs: %w)", err, errors.Join(refused...)))
		}
	}
	if r.Recorder == nil { // read-only commands show the plan's warnings instead
		for _, why := range refused {
			want.Warnings = append(want.Warnings, why.Error())
		}
	}
	n.Runs, n.Live, n.Version, n.Services = versions.Server{}, nil, allowed.Kubernetes.Version, allowed.Kubernetes.ServiceCIDRs
	if api {
		networks := versions.NetworksOf(allowed.Kubernetes)
		n.Runs.Kubernetes, n.Live = allowed.Kubernetes.Version, &networks
		n.Runs.EncryptionConfig = allowed.Kubernetes.EncryptionConfig
		if keys := allowed.Kubernetes.EncryptionKeys; len(keys) > 0 {
			n.Runs.Encryption = keys[0]
		}
	}
	if self.Etcd {
		n.Runs.Etcd = allowed.Etcd.Version
	}
	return want, nil
}

// mayHaveForeignServers reports whether old masters still take part in etcd. If that is unknown, the node goes on as it did.
func mayHaveForeignServers(ctx context.Context, n *node.Node, ran versions.Server) bool {
	ctx, cancel := context.WithTimeout(ctx, readRecordTimeout)
	defer cancel()
	lineage, _, err := etcd.ReadLineage(ctx, n.Records, "main")
	if err != nil {
		return ran.Encryption == "" || ran.Encryption == config.Unencrypted
	}
	return lineage.HasForeign()
}

func servesEtcd(ctx context.Context, want *plan.Plan) bool {
	return slices.ContainsFunc(want.Etcd, func(member plan.Etcd) bool { return etcd.Healthy(ctx, member) == nil })
}

// readRecord reads the rollout record. If the store is unavailable, it falls back to this node's last versions.
func (r *Coordinator) readRecord(ctx context.Context, n *node.Node, ran versions.Server, keys []string) (versions.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, readRecordTimeout)
	defer cancel()
	record, err := versions.Read(ctx, n.Records)
	// A denial may also be a missing record without list permission, so the node follows its configuration. One that encrypts Secrets has
	// written the record before.
	if aws.Denied(err) && ran.Encryption == "" {
		return versions.Record{}, err
	}
	if err != nil && ran.Kubernetes != "" {
		return versions.Fallback(n.Facts.Instance.ID, ran, keys), err
	}
	return record, err
}

// lastApplied returns the versions and encryption keys of the last applied plan, or those that the image was built with.
func (r *Coordinator) lastApplied() (s versions.Server, keys []string) {
	data, err := r.Host.Read(environmentPath)
	if err != nil {
		return s, nil
	}
	for line := range strings.Lines(string(data)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		switch value = strings.Trim(value, `'"`); name {
		case "KUBERNETES_VERSION":
			s.Kubernetes = value
		case "ETCD_VERSION":
			s.Etcd = value
		case "SECRETS_KMS_KEYS":
			keys = strings.Split(value, ",")
			s.Encryption = keys[0]
		}
	}
	return s, keys
}

// RecordRunning writes this node's versions to the store if it runs an API server or etcd.
func (r *Coordinator) RecordRunning(ctx context.Context, n *node.Node) {
	if !isServer(n) {
		return
	}
	err := versions.RecordRunning(ctx, n.Records, n.Facts.Instance.ID, n.Runs, n.Live)
	if err == nil {
		err = r.forgetReplaced(ctx, n)
	}
	if err != nil && ctx.Err() == nil {
		r.Logger.Warn("cannot record this node's versions in the store", "error", err)
	}
}

// mark records what this node is restarting; "" means healthy. A node without write permission restarts anyway, as it could before the
// record was introduced.
func (r *Coordinator) mark(ctx context.Context, n *node.Node, restarting string) error {
	if !isServer(n) {
		return nil
	}
	err := versions.Mark(ctx, n.Records, n.Facts.Instance.ID, restarting)
	if aws.Denied(err) {
		r.Logger.Warn("cannot report this restart to the other masters: allow s3:GetObject and s3:PutObject on discovery/* in the store", "error", err)
		return nil
	}
	return err
}

// forgetReplaced removes servers from the record whose etcd members were removed by their replacements. Otherwise their versions would
// hold other nodes back until EC2 is queried.
func (r *Coordinator) forgetReplaced(ctx context.Context, n *node.Node) error {
	members := map[string]bool{}
	for _, member := range n.Want.Etcd {
		lineage, err := r.Members.Reconciler(n.Inputs).Lineage(ctx, member.Name)
		if err != nil || lineage == nil {
			return err
		}
		for _, m := range lineage.Members {
			members[m.Instance] = true
		}
	}
	if len(members) == 0 {
		return nil
	}
	return versions.Forget(ctx, n.Records, func(instance string, s versions.Server) bool { return s.Etcd != "" && !members[instance] })
}

// backUpBeforeUpgrade takes a full backup of the local members if this node is the first in the cluster to change version.
// `rekindle etcd rollback` can restore it.
func (r *Coordinator) backUpBeforeUpgrade(ctx context.Context, n *node.Node) error {
	if n.Config.Etcd.Backup.Disabled || !isServer(n) {
		return nil
	}
	record, err := versions.Read(ctx, n.Records)
	if err != nil {
		return nil //nolint:nilerr // the versions are unknown without the record, and regular backups exist anyway
	}
	was := record.Servers[n.Facts.Instance.ID]
	if sameVersions(was, n.Runs) || was == (versions.Server{}) {
		return nil
	}
	for _, other := range record.Servers {
		if sameVersions(other, n.Runs) {
			return nil
		}
	}
	return r.backUp(ctx, n, n.Want.Etcd, backup.NewVersion)
}

func (r *Coordinator) backUp(ctx context.Context, n *node.Node, members []plan.Etcd, reason backup.Reason) error {
	for _, member := range members {
		if etcd.Healthy(ctx, member) != nil {
			continue // an unhealthy member has no data that the others lack
		}
		if err := r.Members.On(n).BackUp(ctx, member, reason); err != nil && !errors.Is(err, backup.ErrNotNow) {
			return fmt.Errorf("backup of etcd %s before the change: %w", member.Name, err)
		}
	}
	return nil
}

// sameVersions reports whether two nodes run the same versions.
func sameVersions(a, b versions.Server) bool { return a.Kubernetes == b.Kubernetes && a.Etcd == b.Etcd }

// reserveTimeout limits the test of a new KMS key and its entry in the store.
const reserveTimeout = 20 * time.Second

// ReserveKey tests the key that the configuration newly encrypts Secrets with, if there is one, and records it in the store. All masters switch
// keys at about the same time, so a wrong ARN or a missing permission would otherwise stop all writes of Secrets.
func ReserveKey(ctx context.Context, n *node.Node, record versions.Record) error {
	key := record.NewKey(n.Config.Kubernetes)
	if key == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, reserveTimeout)
	defer cancel()
	if err := kms.NewPlugin(n.Clients.KMS(), key).Probe(ctx); err != nil {
		return fmt.Errorf("kubernetes.encryptionKeys: %w: use an enabled key in this region, and give masters the policy that `rekindle iam` prints", err)
	}
	if err := versions.ReserveKey(ctx, n.Records, key); err != nil {
		return fmt.Errorf("kubernetes.encryptionKeys: recording %s in the store: %w", key, err)
	}
	return nil
}

// BackUpBefore takes the backups that a change from one publication to the next calls for. A backup with new settings proves them,
// while the regular backups still run with the old ones.
func (r *Coordinator) BackUpBefore(ctx context.Context, was, next *node.Node) error {
	if settings := next.Config.Etcd.Backup; settings.Disabled || settings == was.Config.Etcd.Backup {
		return r.backUpBeforeUpgrade(ctx, next)
	}
	if !sameVersions(was.Runs, next.Runs) {
		return r.backUp(ctx, next, was.Want.Etcd, backup.NewVersion)
	}
	return r.backUp(ctx, next, was.Want.Etcd, backup.NewSettings)
}
