package restart

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/version"

	"rekindle/agent/apply"
	"rekindle/agent/assets"
	"rekindle/agent/etcd"
	"rekindle/agent/kube"
	"rekindle/agent/node"
	"rekindle/agent/nodes"
	"rekindle/agent/plan"
	"rekindle/agent/reasons"
	"rekindle/agent/rollout"
	"rekindle/agent/store"
)

// trialPath is where a node records the edition that it is restarting for.
const trialPath = "/var/lib/rekindle/trial.json"

// trial is an edition that this node is restarting for. If the node does not become healthy, it rolls back to its last good edition.
type trial struct {
	Edition string    `json:"edition"` // sha256 of the manifest
	Since   time.Time `json:"since"`
	Healthy []string  `json:"well,omitempty"`   // the components that were healthy before
	Failed  string    `json:"failed,omitempty"` // which node failed with it, and why; "" during the trial
}

// lastTrial returns the pending or failed trial, or the zero value.
func (r *Coordinator) lastTrial() (t trial) {
	data, err := r.Host.Read(trialPath)
	if err != nil || json.Unmarshal(data, &t) != nil {
		return trial{}
	}
	return t
}

// Refused returns the edition that this node rolled back from, or "".
func (r *Coordinator) Refused() string {
	if t := r.lastTrial(); t.Failed != "" {
		return t.Edition
	}
	return ""
}

// beginTrial records the start of a trial and the components that are healthy now. Restarts for other causes, such as changed user-data,
// have no edition to roll back to.
func (r *Coordinator) beginTrial(ctx context.Context, n *node.Node, healthy []string) {
	now := n.Objects.State().Manifest
	if r.Once || r.lastTrial().Edition == now || !canRollBack(n) {
		return
	}
	if err := r.saveTrial(ctx, trial{Edition: now, Since: time.Now().UTC(), Healthy: healthy}); err != nil {
		r.Logger.Warn("cannot record the trial: this node will not roll back if the new edition fails", "error", err)
	}
}

// TryFromBoot starts a trial on a freshly booted machine, where nothing is running yet.
func (r *Coordinator) TryFromBoot(ctx context.Context, n *node.Node) {
	if kubelet, err := r.Units.State(ctx, "kubelet.service"); err == nil && kubelet.Active != "active" {
		r.beginTrial(ctx, n, nil)
	}
}

// canRollBack reports whether this node was healthy with a different edition before.
func canRollBack(n *node.Node) bool {
	now, lastGood := n.Objects.State().Manifest, n.Objects.RollbackTarget()
	return now != "" && lastGood != "" && lastGood != now
}

func (r *Coordinator) saveTrial(ctx context.Context, t trial) error {
	data, err := json.Marshal(t)
	if err != nil {
		return err
	}
	return node.WriteDurably(ctx, r.Host, trialPath, append(data, '\n'), 0o600)
}

// RollBack returns the node to its last good edition if a trial is in progress. why is the trial's failure.
func (r *Coordinator) RollBack(ctx context.Context, n *node.Node, why error) {
	t := r.lastTrial()
	if ctx.Err() != nil || n == nil || t.Edition == "" || t.Failed != "" || t.Edition != n.Objects.State().Manifest {
		return
	}
	if err := r.checkRollback(ctx, n); err != nil {
		r.Logger.Warn("this node is unhealthy with the new edition and cannot roll back", "error", err)
		return
	}
	r.Logger.Error("this node is unhealthy with the new edition and is rolling back", "edition", rollout.Short(t.Edition), "error", why)
	t.Failed = fmt.Sprintf("%s was unhealthy with edition %s: %s", n.Facts.Instance.ID, rollout.Short(t.Edition), reasons.Message(why))
	r.runPrevious(ctx, n, t)
}

// holdBack rolls back a node that is still waiting for its turn after another node rolled back. Otherwise its next boot would start the
// failed edition. It reports whether there is an edition to roll back to.
func (r *Coordinator) holdBack(ctx context.Context, n *node.Node, why string) bool {
	if r.Once || !canRollBack(n) {
		return false
	}
	r.runPrevious(ctx, n, trial{Edition: n.Objects.State().Manifest, Since: time.Now().UTC(), Failed: why})
	return true
}

// runPrevious restarts the agent with the last good edition, and reports the reason to the other nodes.
func (r *Coordinator) runPrevious(ctx context.Context, n *node.Node, t trial) {
	if err := r.saveTrial(ctx, t); err != nil {
		r.Logger.Warn("this node cannot roll back", "error", err)
		return
	}
	if err := r.publishRefusal(ctx, n); err != nil {
		r.Logger.Warn("cannot report the rollback to other nodes yet", "error", err)
	}
	r.RestartAgent.Store(true)
	r.Resync()
}

// FailedToStart reports whether an apply failed while or after starting units, rather than earlier.
func FailedToStart(err error) bool {
	failed, ok := errors.AsType[*apply.Error](err)
	return ok && (failed.Step == "units" || failed.Step == "turn") && !errors.Is(err, apply.ErrNoRestartLock)
}

// checkRollback returns an error if the node cannot roll back safely.
func (r *Coordinator) checkRollback(ctx context.Context, n *node.Node) error {
	if n.Runs.Etcd == "" {
		return nil
	}
	record, err := rollout.Read(ctx, n.Records)
	if err != nil {
		return err
	}
	serves := slices.ContainsFunc(n.Want.Etcd, func(member plan.Etcd) bool { return etcd.Healthy(ctx, member) == nil })
	return checkEtcdDowngrade(record, n.Facts.Instance.ID, n.Runs.Etcd, serves)
}

// checkEtcdDowngrade returns an error if etcd cannot return to the version that this node ran before. Once all members have served with
// a newer minor version, the older one cannot open the data.
func checkEtcdDowngrade(record rollout.Record, own, now string, serves bool) error {
	was := record.Servers[own].Etcd
	if was == "" {
		return errors.New("the previous etcd version is not known")
	}
	if minor(was) == minor(now) || !serves {
		return nil
	}
	for id, s := range record.Servers {
		if id != own && s.Etcd != "" && minor(s.Etcd) == minor(was) {
			return nil
		}
	}
	return fmt.Errorf("etcd %s is serving, and its data cannot be downgraded to %s", now, was)
}

func minor(text string) string {
	v, err := version.ParseGeneric(text)
	if err != nil {
		return text
	}
	return fmt.Sprintf("%d.%d", v.Major(), v.Minor())
}

// rollBackOverdue rolls back a trial that has timed out, which happens when the agent exits before the node is healthy.
func (r *Coordinator) rollBackOverdue(ctx context.Context, n *node.Node, why error) {
	if t := r.lastTrial(); t.Edition != "" && time.Since(t.Since) > healthTimeout(n) {
		r.RollBack(ctx, n, why)
	}
}

// acceptEdition makes the current edition the rollback target, provided that the node is as healthy as before.
func (r *Coordinator) acceptEdition(ctx context.Context, n *node.Node) error {
	state := n.Objects.State()
	if state.Refused != "" {
		return r.publishRefusal(ctx, n)
	}
	if r.Once || state.Unverified {
		return nil
	}
	t := r.lastTrial()
	if t.Edition == state.Manifest {
		now := r.componentHealth(ctx, n)
		for _, name := range t.Healthy {
			if err := now[name]; err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	if n.Objects.RollbackTarget() != state.Manifest {
		if err := n.Objects.SaveRollbackTarget(); err != nil {
			return err
		}
		if isServer(n) {
			if err := rollout.RecordHealthy(ctx, n.Records, state.Manifest); err != nil {
				r.Logger.Info("cannot record the last good edition for new nodes", "error", err)
			}
		}
		r.PruneAssets(ctx, n)
	}
	if t.Edition == "" {
		return nil
	}
	return r.Host.Remove(trialPath)
}

// refusal describes the edition that this node rolled back from, if it is still published.
func (r *Coordinator) refusal(n *node.Node) nodes.Refusal {
	t := r.lastTrial()
	if t.Failed == "" || rollout.Short(t.Edition) != Newest(n.Objects) {
		return nodes.Refusal{}
	}
	return nodes.Refuse(rollout.Short(t.Edition), t.Failed)
}

// publishRefusal reports this node's rollback, so that no other node restarts for that edition. A node without a control plane can write
// only to its Node, and the leading master copies the refusal to the store.
func (r *Coordinator) publishRefusal(ctx context.Context, n *node.Node) error {
	var err error
	if refusal := r.refusal(n); isServer(n) && refusal.Of != "" {
		err = rollout.Refuse(ctx, n.Records, map[string]string{refusal.Of: refusal.Why})
	}
	return errors.Join(err, r.annotateRefusal(ctx, n))
}

// reportRefused shows in the status which node failed with the published edition, even if this node is healthy.
func (r *Coordinator) reportRefused(n *node.Node, why string) {
	if why = cmp.Or(r.refusal(n).Why, why); why == "" {
		r.Recorder.Resolve(reasons.ChangeFailed)
		return
	}
	r.Recorder.SetWarnings(reasons.ChangeFailed, "", why)
}

// annotateRefusal sets or clears the refusal on this node's Node.
func (r *Coordinator) annotateRefusal(ctx context.Context, n *node.Node) error {
	own, _, _ := r.OwnNode.Get()
	refusal := r.refusal(n)
	if own == nil || nodes.RefusalOf(own) == refusal {
		return nil
	}
	client, err := r.Client(n, kube.NodeConfig)
	if err != nil {
		return err
	}
	change := map[string]any{nodes.AnnotationRefused: nil}
	if refusal != (nodes.Refusal{}) {
		change[nodes.AnnotationRefused] = refusal
	}
	return annotate(ctx, client, own.Name, change)
}

// AdoptPrevious starts a new node on the last good edition if another node rolled back from the published one. It reports whether the
// cache now has that edition.
func (r *Coordinator) AdoptPrevious(ctx context.Context, objects *assets.Store, records store.Records) (adopted bool, err error) {
	edition := objects.State().Manifest
	if edition == "" || objects.RollbackTarget() != "" || r.Recorder == nil || records == nil {
		return false, nil
	}
	readCtx, cancel := context.WithTimeout(ctx, readRecordTimeout)
	defer cancel()
	record, err := rollout.Read(readCtx, records)
	why := record.Refused[rollout.Short(edition)]
	if err != nil || why == "" {
		return false, nil //nolint:nilerr // without the record the node takes what is published
	}
	before := record.LastGood()
	if before == "" {
		return false, nil
	}
	if err := objects.Adopt(ctx, before); err != nil {
		r.Logger.Warn("using an edition that other nodes rolled back from: the last good edition is not in the store", "error", err)
		return false, nil
	}
	return true, r.saveTrial(ctx, trial{Edition: edition, Since: time.Now().UTC(), Failed: why})
}
