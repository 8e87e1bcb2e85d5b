package agent

import (
	"context"
	"errors"

	"rekindle/agent/controlplane/auditlog"
	"rekindle/agent/node"
	"rekindle/agent/node/service"
	"rekindle/agent/status/reasons"
	"rekindle/internal/osfile"
)

// The files of the auditlog.Uploader.
const (
	auditStatePath   = "/var/lib/rekindle/audit-log.json"
	auditRunningPath = "/run/rekindle/audit-log"
)

func (a *Agent) auditLogService(n *node.Node) service.Service {
	if !n.Config.Audit.Upload || n.Config.Assets.Unverified {
		return absent
	}
	file := n.Want.AuditLog()
	if file == "" {
		return absent
	}

	return service.Service{
		Settings: withCloud(n, file),
		Run:      func(ctx context.Context) { a.uploadAuditLog(ctx, n.Cloud(), file) },
		Clear:    a.resolving(reasons.AuditLogNotUploaded),
		Busy:     a.Ending.Load, // finishAuditLog holds this uploader
	}
}

func (a *Agent) uploadAuditLog(ctx context.Context, cloud node.Cloud, file string) {
	log, errLog := a.Host.Path(file)
	state, errState := a.Host.Path(auditStatePath)
	running, errRunning := a.Host.Path(auditRunningPath)
	if err := errors.Join(errLog, errState, errRunning); err != nil {
		a.reportAuditLog(err)
		return
	}

	u := &auditlog.Uploader{Log: log, State: state, Running: running, Instance: cloud.Instance.ID, Store: cloud.Records, Logger: a.Logger,
		Born: osfile.Born}
	a.auditLog.Store(u)
	defer a.auditLog.Store(nil)
	u.Run(ctx, a.reportAuditLog)
}

func (a *Agent) reportAuditLog(err error) {
	if err == nil {
		a.Recorder.Resolve(reasons.AuditLogNotUploaded)
		return
	}
	a.Recorder.SetWarnings(reasons.AuditLogNotUploaded, "", reasons.Message(err))
}

// finishAuditLog implements lifecycle.Server.SaveAuditLog.
func (a *Agent) finishAuditLog(ctx context.Context) error {
	if u := a.auditLog.Load(); u != nil {
		return u.Finish(ctx)
	}
	return nil
}
