package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/controlplane/kms"
	"rekindle/agent/etcd"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/rollout/record"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/agent/versions"
	"rekindle/internal/human"
)

// environmentPath is where the last plan left its versions.
const environmentPath = "/etc/rekindle/env"

// Admit is called with the running record before a plan for an API server is restricted. It returns why a new KMS key cannot be used.
type Admit func(ctx context.Context, p Proposal, running versions.Record) error

// Proposal is a node's configuration and its plan, before the cluster has restricted them.
type Proposal struct {
	Instance string
	Config   config.Config
	Want     *plan.Plan
	Replan   func(config.Config) (*plan.Plan, error)
	Objects  *assets.Store
	Records  store.Store
	Clients  *aws.Clients
	InTurn   bool // the plan is for a turn, and not for a boot, a resync or a return
}

// Allowance is what the cluster accepts of a Proposal. Its fields are those of node.Node.
type Allowance struct {
	Want     *plan.Plan
	Runs     versions.Server
	Live     *versions.Networks
	Version  string
	Services []string

	Downgrades  bool
	RunsUnknown error
}

// Allowed returns the plan, restricted to the changes that the cluster can accept. A version change may be deferred or refused. A caller
// that goes on to apply the plan passes ReserveKey. Others pass nil, and then nothing is written to the store.
func (r *Coordinator) Allowed(ctx context.Context, p Proposal, admit Admit) (Allowance, error) {
	want := p.Want
	_, api := node.OwnServer(want)
	ran, ranKeys := r.lastApplied()
	self := versions.Node{Instance: p.Instance, API: api, Etcd: len(want.Etcd) > 0, Ran: ran, InTurn: p.InTurn}
	running, held, unknown := r.readRecords(ctx, p, ran, ranKeys)
	if unknown != nil {
		r.Logger.Info("cannot read the cluster's running versions", "error", unknown)
	} else if admit != nil {
		r.saveLimits(ctx, p.Instance, running, held)
	}
	if running.EtcdUpgraded(self.Instance, ran.Etcd) && (r.Follower.EtcdHasServed() || servesEtcd(ctx, want)) {
		own := running.Servers[self.Instance]
		own.Etcd = ran.Etcd // a trial has changed the data's format, so the version stays if the node goes back
		running.Servers[self.Instance] = own
	}
	if api && running.MovedIn && len(p.Config.Kubernetes.EncryptionKeys) > 0 {
		self.Moving = mayHaveForeignServers(ctx, p.Records, ran)
	}
	if api && admit != nil {
		self.KeyError = admit(ctx, p, running)
	}
	if self.KeyError != nil && len(running.Servers) == 0 { // a new cluster waits instead of storing plain Secrets
		return Allowance{}, reasons.Fail(reasons.ChangeRefused, "correct kubernetes.encryptionKeys or the key policy: see docs/guides/encrypt.md", self.KeyError)
	}
	allowed := p.Config
	refused, err := running.Restrict(&allowed, self)
	if err != nil {
		return Allowance{}, reasons.Fail(reasons.ConfigInvalid, "", err)
	}
	r.showRefused(refused)
	if allowed.Kubernetes.Version != p.Config.Kubernetes.Version {
		r.borrow(ctx, p, allowed.Kubernetes.Version)
	}
	if allowed.Etcd.Version != p.Config.Etcd.Version {
		r.borrow(ctx, p, allowed.Etcd.Version)
	}
	if len(refused) > 0 || !slices.Equal(allowed.Kubernetes.EncryptionKeys, p.Config.Kubernetes.EncryptionKeys) {
		if want, err = p.Replan(allowed); err != nil {
			return Allowance{}, reasons.Fail(reasons.PlanInvalid, "publish the assets of the running versions along with the new ones",
				fmt.Errorf("%w (this node stays with what the cluster runs: %w)", err, errors.Join(refused...)))
		}
	}
	inPlan, err := held.Restrict(want, p.Instance, allowed.Kubernetes.RevokedIssuers)
	if err != nil {
		return Allowance{}, reasons.Fail(reasons.ChangeRefused, "", err)
	}
	if len(inPlan) > 0 {
		refused = append(refused, inPlan...)
		r.showRefused(refused)
	}
	if r.Recorder == nil { // read-only commands show the plan's warnings instead
		for _, why := range refused {
			want.Warnings = append(want.Warnings, why.Error())
		}
	}

	a := Allowance{Want: want, Version: allowed.Kubernetes.Version, Services: allowed.Kubernetes.ServiceCIDRs, RunsUnknown: unknown}
	if api {
		networks := versions.NetworksOf(allowed.Kubernetes)
		a.Runs.Kubernetes, a.Live = allowed.Kubernetes.Version, &networks
		a.Runs.EncryptionConfig = allowed.Kubernetes.EncryptionConfig
		if keys := allowed.Kubernetes.EncryptionKeys; len(keys) > 0 {
			a.Runs.Encryption = keys[0]
		}
		a.Runs.NodeVersion = human.When(a.Version == p.Config.Kubernetes.Version, allowed.Kubernetes.NodeVersion)
		a.Downgrades = running.Downgrades(a.Version)
	}
	if self.Etcd {
		a.Runs.Etcd = allowed.Etcd.Version
	}
	if api && admit != nil {
		err = recordReadable(ctx, p.Records, running, a)
	}
	return a, err
}

func (r *Coordinator) showRefused(refused []error) {
	r.Recorder.Resolve(reasons.ChangeRefused)
	for _, why := range refused {
		r.Recorder.Warn(reasons.ChangeRefused, "", why.Error())
	}
}

// mayHaveForeignServers reports whether old masters still take part in etcd. If that is unknown, the node goes on as it did.
func mayHaveForeignServers(ctx context.Context, records store.Store, ran versions.Server) bool {
	ctx, cancel := context.WithTimeout(ctx, record.ReadTimeout)
	defer cancel()
	lineage, _, err := etcd.ReadLineage(ctx, records, "main")
	if err != nil {
		return ran.Encryption == "" || ran.Encryption == config.Unencrypted
	}
	return lineage.HasForeign()
}

func servesEtcd(ctx context.Context, want *plan.Plan) bool {
	return slices.ContainsFunc(want.Etcd, func(member plan.Etcd) bool { return etcd.Healthy(ctx, member) == nil })
}

// ExpectSlowStore gives the next read of the record the longer time limit. It is for a Coordinator that reads only once, and so
// cannot learn that the store is slow.
func (r *Coordinator) ExpectSlowStore() { r.slowStore.Store(true) }

func (r *Coordinator) recordTimeout() time.Duration {
	if r.slowStore.Load() {
		return record.SlowReadTimeout
	}
	return record.ReadTimeout
}

// readRecords reads both records of what the cluster runs, at the same time. With an error it returns this node's fallbacks.
func (r *Coordinator) readRecords(ctx context.Context, p Proposal, ran versions.Server, keys []string) (versions.Record, versions.Held, error) {
	began := time.Now()
	var held versions.Held
	var heldUnknown error
	var reading sync.WaitGroup
	reading.Go(func() { held, heldUnknown = r.readHeld(ctx, p) })
	running, unknown := r.readRecord(ctx, p, ran, keys)
	reading.Wait()
	r.slowStore.Store(time.Since(began) >= record.ReadTimeout)

	if unknown == nil {
		held = held.For(running)
	}
	return running, held, cmp.Or(heldUnknown, unknown)
}

// readRecord reads the rollout record. If the store is unavailable, it falls back to this node's last versions and limits.
func (r *Coordinator) readRecord(ctx context.Context, p Proposal, ran versions.Server, keys []string) (versions.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, r.recordTimeout())
	defer cancel()
	running, err := versions.Read(ctx, p.Records)

	// A denial may also mean a missing record without list permission. The node then follows its configuration, within the limits
	// that it has read before. A node that encrypts Secrets has written the record, so the record is not missing there.
	if aws.Denied(err) && ran.Encryption == "" {
		return r.withLimits(p.Instance, versions.Record{}), err
	}
	if err != nil && ran.Kubernetes != "" {
		return r.withLimits(p.Instance, versions.Fallback(p.Instance, ran, keys)), err
	}
	return running, err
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

// reserveTimeout limits the test of a new KMS key and its entry in the store.
const reserveTimeout = 20 * time.Second

// ReserveKey tests a new KMS key for Secrets, if the configuration has one, and records the key in the store. All masters switch
// keys at about the same time, so a wrong ARN or a missing permission would otherwise stop all writes of Secrets.
func ReserveKey(ctx context.Context, p Proposal, running versions.Record) error {
	key := running.NewKey(p.Config.Kubernetes)
	if key == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, reserveTimeout)
	defer cancel()
	if err := kms.NewPlugin(p.Clients.KMS(), key).Probe(ctx); err != nil {
		return fmt.Errorf("kubernetes.encryptionKeys: %w: use an enabled key in this region, and give masters the policy that `rekindle iam` prints", err)
	}
	if err := versions.ReserveKey(ctx, p.Records, key); err != nil {
		return fmt.Errorf("kubernetes.encryptionKeys: recording %s in the store: %w", key, err)
	}
	return nil
}
