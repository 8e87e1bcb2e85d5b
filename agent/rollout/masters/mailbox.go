package masters

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"path"
	"time"

	"golang.org/x/sync/errgroup"

	"rekindle/agent/rollout/decision"
	"rekindle/agent/rollout/record"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/internal/pace"
)

// mailPause is how often the leading master reads the reports in the store, and a worker looks for its answer. It adds to each turn of
// a node without a Node.
var mailPause = pace.Scaled(10 * time.Second)

const (
	// quietMailPause applies while no report is expected. Listing every mailPause costs $1.31 a month.
	quietMailPause = 2 * time.Minute
	maxMail        = 10000 // reports that the master lists
	// mailTime is how long one decision may spend on reading them, with mailReaders requests at once. The next one reads the rest.
	mailTime    = 2 * time.Second
	mailReaders = 32
)

// mailbox holds the reports that the leading master has read in the store.
type mailbox struct {
	of      string // the publication
	read    time.Time
	reports map[string]record.NodeReport
	unread  []string // nodes whose reports are yet to be read in this pass
	known   bool     // one pass is complete
}

// add adds the reports in the store to those of the Nodes. Any worker can write any report there, so such a report counts only
// for a silent Node, or for a role without Nodes. Until the store's reports are read, all workers count as unknown.
func (m *mailbox) add(ctx context.Context, records store.Records, was record.Record, seen *decision.Input) {
	if candidate := was.Candidate().Short(); m.of != candidate || m.reports == nil {
		*m = mailbox{of: candidate, reports: map[string]record.NodeReport{}}
	}
	if time.Since(m.read) >= quietMailPause || m.expectsMail(was, seen.Workers) {
		m.refresh(ctx, records, seen.Workers)
	}
	if !m.known {
		seen.Workers = nil
		return
	}

	withNodes := map[string]bool{}
	for _, r := range seen.Workers {
		withNodes[r.Role] = true
	}
	for name, r := range m.reports {
		own, has := seen.Workers[name]
		fresh := time.Since(r.Seen) < record.ForgetAfter
		current := fresh && !r.Seen.Before(own.Began) // a report from an earlier outage must not end a turn
		nodeless := !has && !withNodes[r.Role] && r.Role != ""
		r.Began = was.Roles[cmp.Or(own.Role, r.Role)].Turns[name].Since
		switch {
		case own.Silent && current:
			r.Role, r.Pool, r.Arch, r.Zone = own.Role, own.Pool, own.Arch, own.Zone
			r.Off, r.Ending = own.Off, r.Ending || own.Ending
			seen.Workers[name] = r
		case nodeless && (fresh || r.Runs == m.of):
			seen.Workers[name] = r
			seen.Nodes++
		}
	}
}

// expectsMail reports whether a roll-out is under way, or a worker may be unable to report through a Node.
func (m *mailbox) expectsMail(r record.Record, workers map[string]record.NodeReport) bool {
	expects := len(workers) == 0 || len(m.reports)+len(m.unread) > 0
	for _, role := range r.Roles {
		expects = expects || role.State != record.Stable
	}
	for _, worker := range workers {
		expects = expects || worker.Silent
	}
	return expects
}

// refresh reads the reports that can count, as far as mailTime allows.
func (m *mailbox) refresh(ctx context.Context, records store.Records, workers map[string]record.NodeReport) {
	if len(m.unread) == 0 && (time.Since(m.read) < mailPause || m.list(ctx, records, workers) != nil) {
		return
	}

	for began := time.Now(); len(m.unread) > 0; {
		batch := m.unread[:min(len(m.unread), mailReaders)]
		if time.Since(began) > mailTime || m.fetch(ctx, records, batch) != nil {
			return
		}
		m.unread = m.unread[len(batch):]
	}
	m.read, m.known = time.Now(), true
}

// list begins a pass. It leaves out the workers that report through their Nodes, and those that finished long ago.
func (m *mailbox) list(ctx context.Context, records store.Records, workers map[string]record.NodeReport) error {
	keys, err := records.List(ctx, storekey.Reports(m.of), maxMail)
	if err != nil {
		return err
	}

	for _, key := range keys {
		name := path.Base(key)
		own, hasNode := workers[name]
		r := m.reports[name]
		done := r.Runs == m.of && r.Request == nil && time.Since(r.Seen) > 2*record.WayBackFor
		if hasNode && !own.Silent {
			delete(m.reports, name)
		} else if !done {
			m.unread = append(m.unread, name)
		}
	}
	return nil
}

// fetch reads some nodes' reports at once.
func (m *mailbox) fetch(ctx context.Context, records store.Records, names []string) error {
	texts := make([][]byte, len(names))
	var reading errgroup.Group
	for i, name := range names {
		reading.Go(func() (err error) {
			texts[i], _, err = records.Get(ctx, storekey.Reports(m.of)+name)
			if errors.Is(err, store.ErrAbsent) || m.known { // the last report stands
				return nil
			}
			return err
		})
	}
	err := reading.Wait()

	for i, name := range names {
		var r record.NodeReport
		if json.Unmarshal(texts[i], &r) == nil {
			m.reports[name] = r.Bounded()
		}
	}
	return err
}
