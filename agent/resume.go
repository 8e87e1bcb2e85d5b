package agent

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"rekindle/agent/aws"
	"rekindle/agent/facts"
	"rekindle/agent/node"
	"rekindle/agent/service"
	"rekindle/agent/sleep"
)

// resumeAfter is how long a restarted agent's boot may keep etcd without backups. With less, more boots start those services twice.
const resumeAfter = 10 * time.Second

// resumeDataServices protects etcd's data while the boot of a restarted agent waits or fails. etcd and the API server go on accepting
// writes meanwhile, so the backups and the orderly end run with the settings of the last apply.
func (a *Agent) resumeDataServices(ctx context.Context) {
	n, err := a.ReadApplied()
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			a.Logger.Warn("etcd has no backups until this boot succeeds", "error", err)
		}
		return
	}

	for sleep.For(ctx, resumeAfter) == nil && !a.heedsNotices.Load() {
		if err = a.reconnect(ctx, n.Inputs); err == nil {
			err = a.superviseResumed(n)
		}
		if err != nil && ctx.Err() == nil {
			a.Logger.Warn("the backups of etcd cannot resume yet", "error", err)
		}
	}
}

// reconnect gives saved inputs their access to AWS and to the store.
func (a *Agent) reconnect(ctx context.Context, in *node.Inputs) (err error) {
	cfg := &in.Config
	imds := aws.NewIMDS(aws.IMDSOptions{Endpoint: cfg.AWS.Endpoints["imds"], Timeout: cfg.Timeouts.Metadata, Logger: a.Logger})
	metadata := facts.NewMetadata(imds)
	self, err := metadata.Instance(ctx)
	if err != nil {
		return err
	}
	if self.ID != in.Facts.Instance.ID {
		return errors.New("the last apply was on the instance " + in.Facts.Instance.ID)
	}

	if in.Clients, err = a.connect(ctx, launchConfig{config: cfg, imds: imds, metadata: metadata}); err != nil {
		return err
	}
	if in.Records, err = node.OpenRecords(cfg.Store, in.Clients.S3(cfg.AWS.Region), cfg); err != nil {
		return err
	}
	in.Observer = a.Observer(imds, in.Clients, cfg)
	in.Reconciler, err = a.members.Reconciler(in)
	return err
}

// superviseResumed starts the two services, unless the boot has done so. They have no settings, so the boot replaces them.
func (a *Agent) superviseResumed(n *node.Node) error {
	a.supervising.Lock()
	defer a.supervising.Unlock()
	if a.heedsNotices.Load() {
		return nil
	}

	a.Logger.Info("the boot is not over: etcd's backups and the lifecycle notices resume with the settings of the last apply")
	a.resumed.Set(n, nil)
	maintenance, notices := a.etcdService(n), a.lifecycleService(n)
	maintenance.Name, maintenance.Settings = etcdServiceName, nil
	notices.Name, notices.Settings = lifecycleServiceName, nil
	return a.supervisor.Update([]service.Service{maintenance, notices})
}
