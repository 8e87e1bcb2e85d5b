package restart

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"rekindle/agent/aws"
	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/kms"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/reasons"
	"rekindle/agent/rollout"
)

// readRecordTimeout bounds reading the cluster's running versions. On timeout a node falls back to its own last versions.
const readRecordTimeout = 2 * time.Second

// environmentPath is where the last plan left its versions.
const environmentPath = "/etc/rekindle/env"

// Allowed returns the plan, restricted to the changes that the cluster can accept. A version change may be deferred or refused.
func (r *Coordinator) Allowed(ctx context.Context, n *node.Node, want *plan.Plan) (*plan.Plan, error) {
	_, api := node.OwnServer(want)
	ran, ranKeys := r.lastApplied()
	self := rollout.Node{Instance: n.Facts.Instance.ID, API: api, Etcd: len(want.Etcd) > 0, Ran: ran}
	record, err := r.readRecord(ctx, n, ran, ranKeys)
	if err != nil {
		r.Logger.Info("cannot read the cluster's running versions", "error", err)
	}
	r.reportRefused(n, record.Refused[cmp.Or(n.Seen, Newest(n.Objects))])
	if api && r.Recorder != nil {
		self.KeyError = reserveKey(ctx, n, record)
	}
	if self.KeyError != nil && len(record.Servers) == 0 { // a new cluster waits instead of storing plain Secrets
		return nil, reasons.Fail(reasons.ChangeRefused, "correct kubernetes.encryptionKeys or the key policy: see docs/encryption.md", self.KeyError)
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
	n.Runs, n.Live, n.Version = rollout.Server{}, nil, allowed.Kubernetes.Version
	if api {
		networks := rollout.NetworksOf(allowed.Kubernetes)
		n.Runs.Kubernetes, n.Live = allowed.Kubernetes.Version, &networks
		if keys := allowed.Kubernetes.EncryptionKeys; len(keys) > 0 {
			n.Runs.Encryption = keys[0]
		}
	}
	if self.Etcd {
		n.Runs.Etcd = allowed.Etcd.Version
	}
	return want, nil
}

// readRecord reads the rollout record. If the store is unavailable, it falls back to this node's last versions.
func (r *Coordinator) readRecord(ctx context.Context, n *node.Node, ran rollout.Server, keys []string) (rollout.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, readRecordTimeout)
	defer cancel()
	record, err := rollout.Read(ctx, n.Records)
	if aws.Denied(err) { // also a missing record without list permission; the node follows its configuration
		return rollout.Record{}, err
	}
	if err != nil && ran.Kubernetes != "" {
		return rollout.Fallback(n.Facts.Instance.ID, ran, keys), err
	}
	return record, err
}

// lastApplied returns the versions and encryption keys of the last applied plan, or those that the image was built with.
func (r *Coordinator) lastApplied() (s rollout.Server, keys []string) {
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
	err := rollout.RecordRunning(ctx, n.Records, n.Facts.Instance.ID, n.Runs, n.Live)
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
	err := rollout.Mark(ctx, n.Records, n.Facts.Instance.ID, restarting)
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
		lineage, err := n.Reconciler.Lineage(ctx, member.Name)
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
	return rollout.Forget(ctx, n.Records, func(instance string, s rollout.Server) bool { return s.Etcd != "" && !members[instance] })
}

// backUpBeforeUpgrade takes a full backup of the local members if this node is the first in the cluster to change version.
// `rekindle etcd rollback` can restore it.
func (r *Coordinator) backUpBeforeUpgrade(ctx context.Context, n *node.Node) error {
	if n.Config.Etcd.Backup.Disabled || !isServer(n) {
		return nil
	}
	record, err := rollout.Read(ctx, n.Records)
	if err != nil {
		return nil //nolint:nilerr // the versions are unknown without the record, and regular backups exist anyway
	}
	was := record.Servers[n.Facts.Instance.ID]
	if sameVersions(was, n.Runs) || was == (rollout.Server{}) {
		return nil
	}
	for _, other := range record.Servers {
		if sameVersions(other, n.Runs) {
			return nil
		}
	}
	for _, member := range n.Want.Etcd {
		if etcd.Healthy(ctx, member) != nil {
			continue // an unhealthy member has no data that the others lack
		}
		if err := r.Members.BackUp(ctx, n, member); err != nil && !errors.Is(err, backup.ErrNotNow) {
			return fmt.Errorf("backup of etcd %s before the version change: %w", member.Name, err)
		}
	}
	return nil
}

// sameVersions reports whether two nodes run the same versions.
func sameVersions(a, b rollout.Server) bool { return a.Kubernetes == b.Kubernetes && a.Etcd == b.Etcd }

// reserveTimeout limits the test of a new KMS key and its entry in the store.
const reserveTimeout = 20 * time.Second

// reserveKey tests the key that the configuration newly encrypts Secrets with, if there is one, and records it in the store. All masters switch
// keys at about the same time, so a wrong ARN or a missing permission would otherwise stop all writes of Secrets.
func reserveKey(ctx context.Context, n *node.Node, record rollout.Record) error {
	key := record.NewKey(n.Config.Kubernetes)
	if key == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, reserveTimeout)
	defer cancel()
	if err := kms.NewPlugin(n.Clients.KMS(), key).Probe(ctx); err != nil {
		return fmt.Errorf("kubernetes.encryptionKeys: %w: use an enabled key in this region, and give masters the policy that `rekindle iam` prints", err)
	}
	if err := rollout.ReserveKey(ctx, n.Records, key); err != nil {
		return fmt.Errorf("kubernetes.encryptionKeys: recording %s in the store: %w", key, err)
	}
	return nil
}
