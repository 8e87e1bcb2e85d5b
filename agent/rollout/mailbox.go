package rollout

import (
	"context"
	"encoding/json"
	"maps"
	"path"
	"reflect"
	"time"

	"rekindle/agent/store"
)

const (
	// mailPause is how often the leading master reads the reports in the store, and a worker looks for its answer. It adds to each turn of
	// a node without a Node.
	mailPause = 10 * time.Second
	maxMail   = 1000 // reports that the master reads
)

// mailPrefix returns where workers without a Node that they can reach put their reports about a publication. All nodes may write there.
func mailPrefix(publication string) string { return "nodes/rollout/" + publication + "/" }

// post writes a worker's report to the store, and looks for its turn in the record.
func (w *Worker) post(ctx context.Context, l Link, own Report, v View) Answer {
	ctx, cancel := context.WithTimeout(ctx, decideTimeout)
	defer cancel()

	own.Seen = w.posted.Seen
	changed := !reflect.DeepEqual(own, w.posted) || w.postedFor != v.Newest.ID
	due := own.Runs != v.Newest.Short() && time.Since(own.Seen) > renewAfter
	if changed || due {
		own.Seen = time.Now().UTC()
		write := func([]byte) ([]byte, error) { return json.Marshal(own) }
		if err := store.Change(ctx, l.Records, mailPrefix(v.Newest.Short())+l.Name, write); err != nil {
			return Answer{Waits: "cannot ask the masters for a turn: " + err.Error()}
		}
		w.posted, w.postedFor = own, v.Newest.ID
	}
	if !w.Follower.awaits(own.Request) {
		return Answer{}
	}

	record, err := Read(ctx, l.Records)
	turn, has := record.Roles[own.Role].Turns[l.Name]
	if err != nil || !has || turn.Of != own.Request.publication() {
		return Answer{Waits: record.Roles[own.Role].Why}
	}
	return Answer{Granted: true}
}

// mailbox holds the reports that the leading master has read in the store.
type mailbox struct {
	of      string // the publication
	read    time.Time
	reports map[string]Report
}

// add adds the reports in the store to those of the Nodes. Any worker can write them, so they count only for a Node that is down, or for
// a role without Nodes. While they are unknown, so are all workers.
func (m *mailbox) add(ctx context.Context, records store.Records, was Record, seen *Seen) {
	if candidate := was.Candidate().Short(); m.of != candidate {
		*m = mailbox{of: candidate}
	}
	if time.Since(m.read) >= mailPause && m.refresh(ctx, records) != nil && m.reports == nil {
		seen.Workers = nil
		return
	}

	withNodes := map[string]bool{}
	for _, r := range seen.Workers {
		withNodes[r.Role] = true
	}
	for name, r := range m.reports {
		own, has := seen.Workers[name]
		fresh := time.Since(r.Seen) < forgetAfter
		switch {
		case has && own.Silent && fresh && !r.Seen.Before(own.Began): // a report from an earlier outage must not end a turn
			r.Role = own.Role
			seen.Workers[name] = r
		case !has && !withNodes[r.Role] && r.Role != "" && (fresh || r.Runs == m.of):
			seen.Workers[name] = r
			seen.Nodes++
		}
	}
}

// refresh reads the reports, except those of nodes that have long been done.
func (m *mailbox) refresh(ctx context.Context, records store.Records) error {
	keys, err := records.List(ctx, mailPrefix(m.of), maxMail)
	if err != nil {
		return err
	}

	reports := map[string]Report{}
	maps.Copy(reports, m.reports)
	for _, key := range keys {
		name := path.Base(key)
		if r := reports[name]; r.Runs == m.of && r.Request == nil && time.Since(r.Seen) > aloneFor {
			continue
		}
		data, _, err := records.Get(ctx, key)
		if err != nil {
			return err
		}
		var r Report
		if json.Unmarshal(data, &r) == nil {
			reports[name] = r.bounded()
		}
	}
	m.reports, m.read = reports, time.Now()
	return nil
}
