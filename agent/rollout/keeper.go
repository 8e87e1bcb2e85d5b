package rollout

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/aws"
	"rekindle/agent/store"
	"rekindle/agent/versions"
)

// Keeper makes one server's decisions: it gathers the reports, calls Decide, saves the record, and passes the answers on.
type Keeper struct {
	Logger *slog.Logger

	decided atomic.Pointer[decided]
	mailbox mailbox
	drains  time.Time // when Nodes were last drained
}

// decided is a server's last decision.
type decided struct {
	record  Record
	request *Request // its own
	answer  Answer
}

// Round is the input of one decision.
type Round struct {
	Seen    // without Newest, Workers and Nodes, which the Keeper finds out
	Records store.Records
	// Newest returns the store's newest publication, or the zero value if that is unknown.
	Newest func(context.Context) assets.Publication
	Led    *Led // nil unless this server leads
}

// Decide decides once. Only one goroutine may call it.
func (k *Keeper) Decide(ctx context.Context, in Round) (Record, error) {
	ctx, cancel := context.WithTimeout(ctx, decideTimeout)
	defer cancel()

	request := in.Own.Request
	in.Own = in.Own.bounded()
	if in.Led != nil {
		in.Nodes, in.Workers = len(in.Led.Nodes), in.Led.reports()
	}

	var answers map[string]Answer
	record, err := change(ctx, in.Records, func(was Record) Record {
		seen := in.Seen
		seen.Newest = in.Newest(ctx) // after the record, so that it is not older than what another server has listed
		if in.Led != nil {
			seen.Workers = maps.Clone(seen.Workers)
			k.mailbox.add(ctx, in.Records, was, &seen)
		}
		was, answers = Decide(was, seen, time.Now())
		return was
	})
	if aws.Denied(err) { // the lock still keeps the servers apart
		k.decided.Store(&decided{request: request, answer: Answer{Granted: true}})
	}
	if err != nil {
		return Record{}, err
	}

	k.decided.Store(&decided{record: record, request: request, answer: answers[in.Instance]})
	if in.Led != nil {
		k.answerNodes(ctx, in.Led, answers)
	}

	if record.running.NeedsRenewal(in.Instance) { // resyncs renew it too, but they may be rare or fail
		err = versions.Renew(ctx, in.Records, in.Instance)
	}
	return record, errors.Join(err, copyStable(ctx, in.Records, record, in.Own.Role))
}

// Answer returns the last decision's answer to this server's own request. It is safe for concurrent use.
func (k *Keeper) Answer(request *Request) Answer {
	if last := k.decided.Load(); last != nil && request != nil && reflect.DeepEqual(last.request, request) {
		return last.answer
	}
	return Answer{}
}

// copyStable copies a role's stable publication to the record of running versions. New nodes boot that copy if the roll-out record is
// damaged.
func copyStable(ctx context.Context, records store.Records, r Record, role string) error {
	stable := r.Find(r.Roles[role].Stable).ID
	if stable == "" || slices.Contains(r.running.Healthy, stable) {
		return nil
	}
	return versions.RecordHealthy(ctx, records, stable)
}
