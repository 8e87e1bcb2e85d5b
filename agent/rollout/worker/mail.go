package worker

import (
	"context"
	"encoding/json"
	"reflect"
	"time"

	"rekindle/agent/rollout/record"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// postTimeout limits the requests of one report through the store.
const postTimeout = 30 * time.Second

// post writes a worker's report to the store, and looks for its turn in the record.
func (w *Reporter) post(ctx context.Context, l Link, own record.NodeReport, v record.View) record.Answer {
	ctx, cancel := context.WithTimeout(ctx, postTimeout)
	defer cancel()

	own.Seen = w.posted.Seen
	changed := !reflect.DeepEqual(own, w.posted) || w.postedFor != v.Newest.ID
	due := own.Runs != v.Newest.Short() && time.Since(own.Seen) > record.RenewAfter
	if changed || due {
		own.Seen = time.Now().UTC()
		write := func([]byte) ([]byte, error) { return json.Marshal(own) }
		if err := store.Change(ctx, l.Records, storekey.Reports(v.Newest.Short())+l.Name, write); err != nil {
			return record.Answer{Waits: "cannot ask the masters for a turn: " + err.Error()}
		}
		w.posted, w.postedFor = own, v.Newest.ID
	}
	if !w.Awaits(own.Request) {
		return record.Answer{}
	}

	rollouts, err := record.Read(ctx, l.Records)
	turn, has := rollouts.Roles[own.Role].Turns[l.Name]
	if err != nil || !has || turn.Publication != own.Request.For() {
		return record.Answer{Waits: rollouts.Roles[own.Role].Why}
	}
	return record.Answer{Granted: true}
}
