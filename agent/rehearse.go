package agent

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"rekindle/agent/apply"
	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/node"
	"rekindle/agent/rollout/nextboot"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store/storekey"
)

// Rehearse reads the store as a boot of the publication with this ID does. It changes only the cache.
func Rehearse(ctx context.Context, options Options, depth nextboot.Depth, id string) error {
	ctx, cancel := context.WithTimeout(ctx, nextboot.LoadWithin)
	defer cancel()

	a := newAgent(options)
	o, err := a.findStore(ctx)
	if err != nil {
		return err
	}

	err = a.readNewest(ctx, o.clients, o.config)
	if err != nil && id != "" { // a store that the cluster has left may never answer
		if cfg := a.configOf(ctx, o, id); cfg != nil && cfg.Store != o.config.Store {
			err = a.readNewest(ctx, o.clientsFor(cfg), cfg)
		}
	}
	switch {
	case err != nil && o.responds(ctx):
		return errors.Join(err, nextboot.ErrStoreFails)
	case err == nil && id != "" && depth == nextboot.Whole:
		_, err = a.load(ctx, id)
	}
	return err
}

// respondWithin limits the question whether a store that fails can be reached at all.
const respondWithin = 5 * time.Second

// responds reports whether a request to the store gets any response. It tries once, because a retry that is cut short hides the response.
func (o origin) responds(ctx context.Context) bool {
	place, isS3 := strings.CutPrefix(o.config.Store, "s3://")
	if !isS3 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, respondWithin)
	defer cancel()

	bucket, prefix, _ := strings.Cut(place, "/")
	request := &s3.HeadObjectInput{Bucket: &bucket, Key: new(path.Join(prefix, storekey.Manifest))}
	_, err := o.clients.S3(o.config.AWS.Region).HeadObject(ctx, request, func(o *s3.Options) { o.RetryMaxAttempts = 1 })
	return aws.Reached(err)
}

// readNewest returns an error unless the store itself says what is published.
func (a *Agent) readNewest(ctx context.Context, clients *aws.Clients, cfg *config.Config) error {
	newest, err := a.openStore(ctx, clients, cfg, "")
	if err == nil && newest.State().Stale != "" {
		return errors.New(newest.State().Stale)
	}
	return err
}

func (a *Agent) rehearsal() *nextboot.Rehearsal {
	return &nextboot.Rehearsal{Host: a.Host, Units: a.Units, Logger: a.Logger, Load: a.options.Rehearse, Service: a.options.Service}
}

// rehearses reports whether this agent tries its next start. One that exits after its boot leaves that to its successor.
func (a *Agent) rehearses() bool { return !a.Once && a.options.Rehearse != nil }

// tryOwnStart comes before the first boot attempt. Its only errors are ErrRestart and the end of ctx.
func (a *Agent) tryOwnStart(ctx context.Context) error {
	if !a.rehearses() {
		a.rehearsal().NoteStart(ctx)
		return nil
	}
	ctx = progress.WithWaits(ctx, a.Recorder)
	defer progress.Waiting(ctx, "rehearsal", "the store to answer with the files that have changed since the last start")()

	err := a.rehearsal().BeforeBoot(ctx, a.rollouts.Accepted())
	if err != nil && ctx.Err() == nil && !errors.Is(err, ErrRestart) {
		a.Logger.Warn("cannot try the files that have changed since the last start", "error", err)
		return nil
	}
	return err
}

// checkEarlierStarts returns an error if the agent has failed to start with the files of the publication that it is about to boot.
func (a *Agent) checkEarlierStarts(ctx context.Context, n *node.Node) error {
	if !a.storeAnswered && !a.self.Running { // the reboot has not helped, so the files were not the cause
		a.forgetReboot()
	}

	if !a.bootsOnTrial {
		return nil
	}

	isTrying := a.rollouts.Follower.InTurn() && !a.bootsBack
	if why := a.rehearsal().Rebooted(); why != "" && isTrying { // the error ends the trial
		return reasons.Fail(reasons.ChangeFailed, "", errors.New("after a reboot, "+why))
	}
	return a.rehearsal().Objection(ctx, n.Objects.Publication().ID)
}

// rehearse tries the next boot after an apply that has ended with applyErr.
func (a *Agent) rehearse(ctx context.Context, n *node.Node, why cause, applyErr error) (err error) {
	bootsBlind := why == causeBoot && !a.storeAnswered
	if !a.rehearses() || bootsBlind || ctx.Err() != nil {
		return nil
	}

	applied := nextboot.Applied{Publication: n.Objects.Publication().ID, Complete: applyErr == nil}
	switch why {
	case causeBoot:
		applied.Expected, applied.OnTrial = true, a.bootsOnTrial
	case causeTurn:
		applied.Expected, applied.OnTrial = true, true
	case causeWayBack:
		applied.Returning = true
	case causeResync: // the content behind a reference may have changed
		untried, _ := apply.LastLoad.Changed(a.Host) // Prove reports the error
		applied.Expected = slices.ContainsFunc(n.Report.Changes, func(c apply.Change) bool {
			return !c.Drift && slices.Contains(untried, c.Name)
		})
	}

	ctx, span := progress.Step(ctx, "rehearsal")
	defer func() { span.Done(err) }()
	defer progress.Waiting(ctx, "rehearsal", "a new process to read the store")()
	return a.rehearsal().Prove(ctx, applied)
}

// reportWayBack warns of what the node cannot take back, or had to.
func (a *Agent) reportWayBack() {
	var lost, rebooted []string
	if paths, _ := apply.LostOriginals(a.Host); len(paths) > 0 { // the apply reports the error
		lost = append(lost, "an earlier agent has written these without keeping what the image had there: "+strings.Join(paths, ", "))
	}
	if why := a.rehearsal().Rebooted(); why != "" {
		rebooted = append(rebooted, "after a reboot, "+why)
	}

	a.Recorder.SetWarnings(reasons.OriginalLost, "", lost...)
	a.Recorder.SetWarnings(reasons.BootWentBack, "", rebooted...)
}

// forgetReboot ends the warning BootWentBack.
func (a *Agent) forgetReboot() {
	if err := a.rehearsal().ForgetReboot(); err != nil {
		a.Logger.Warn("cannot end the warning of an earlier boot", "error", err)
	}
}
