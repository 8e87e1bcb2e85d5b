// Package masters is the servers' side of a roll-out. It gathers the reports, saves each decision, and drains and answers the Nodes.
package masters

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"reflect"
	"sync/atomic"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/aws"
	"rekindle/agent/rollout/decision"
	"rekindle/agent/rollout/record"
	"rekindle/agent/store"
	"rekindle/agent/versions"
	"rekindle/internal/pace"
)

// A server decides every idlePause, which costs three requests to the store and limits how soon it notices a publication.
var idlePause = pace.Scaled(5 * time.Second)

const (
	// For busyFor after any progress, a server decides every busyPause. That pause adds to every turn.
	busyPause = time.Second
	busyFor   = time.Minute

	// decideTimeout limits one decision, with its requests to the store and to the API server.
	decideTimeout = 30 * time.Second
)

// Decider makes one server's decisions. It gathers the reports, calls decision.Decide, saves the record, and passes the answers
// on.
type Decider struct {
	Logger *slog.Logger

	decided atomic.Pointer[decided]
	mailbox mailbox
	drains  time.Time // when Nodes were last drained
}

// decided is a server's last decision.
type decided struct {
	record  record.Record
	request *record.Request // its own
	answer  record.Answer
}

// Round is the input of one decision.
type Round struct {
	decision.Input // without Newest, Workers and Nodes, which the Decider adds
	Records        store.Records
	// Newest returns the store's newest publication, or the zero value if that is unknown.
	Newest  func(context.Context) assets.Publication
	Leading *NodeView // nil unless this server leads
}

// Decide decides once. Only one goroutine may call it.
func (d *Decider) Decide(ctx context.Context, in Round) (record.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, decideTimeout)
	defer cancel()

	request := in.Own.Request
	in.Own = in.Own.Bounded()
	if in.Leading != nil {
		in.Nodes, in.Workers = len(in.Leading.Nodes), in.Leading.Reports()
	}

	var answers map[string]record.Answer
	rollouts, err := record.Change(ctx, in.Records, func(was record.Record) record.Record {
		seen := in.Input
		seen.Newest = in.Newest(ctx) // read after the record, so it is not older than what another server has listed
		if in.Leading != nil {
			seen.Workers = maps.Clone(seen.Workers)
			d.mailbox.add(ctx, in.Records, was, &seen)
		}
		was, answers = decision.Decide(was, seen, time.Now())
		return was
	})
	if aws.Denied(err) { // the lock still keeps the servers apart
		d.decided.Store(&decided{request: request, answer: record.Answer{Granted: true}})
	}
	if err != nil {
		return record.Record{}, err
	}

	d.decided.Store(&decided{record: rollouts, request: request, answer: answers[in.Instance]})
	if in.Leading != nil {
		d.answerNodes(ctx, in.Leading, answers)
	}

	if rollouts.Running.NeedsRenewal(in.Instance) { // resyncs renew it too, but they may be rare or fail
		err = versions.Renew(ctx, in.Records, in.Instance)
	}
	return rollouts, errors.Join(err, copyOutcome(ctx, in.Records, rollouts, in.Own.Role))
}

// Answer returns the last decision's answer to this server's own request. It is safe for concurrent use.
func (d *Decider) Answer(request *record.Request) record.Answer {
	if last := d.decided.Load(); last != nil && request != nil && reflect.DeepEqual(last.request, request) {
		return last.answer
	}
	return record.Answer{}
}

// Last returns the record after this server's last decision, and whether there was one. It is safe for concurrent use.
func (d *Decider) Last() (record.Record, bool) {
	last := d.decided.Load()
	if last == nil {
		return record.Record{}, false
	}
	return last.record, true
}

// NextDecision returns how soon a server decides again if its own report does not change.
func NextDecision(r record.Record) time.Duration {
	for _, role := range r.Roles {
		if time.Since(role.Since) < busyFor && role.State != record.Stable {
			return busyPause
		}
	}
	return idlePause
}

// copyOutcome copies a role's stable publication and the candidate's refusal to the record of running versions. New nodes boot by that
// copy if the roll-out record is lost or damaged.
func copyOutcome(ctx context.Context, records store.Records, r record.Record, role string) error {
	stable, candidate, why := r.Find(r.Roles[role].Stable).ID, r.Candidate().Short(), ""
	if refusals := r.Refusals(candidate); len(refusals) > 0 {
		why = refusals[0].Why
	}

	if !r.Running.SetRollout(stable, candidate, why) {
		return nil
	}
	return versions.RecordRollout(ctx, records, stable, candidate, why)
}
