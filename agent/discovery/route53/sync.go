package route53

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// reconcile makes the records match the view. It writes only when it is this master's turn.
func (r *Reconciler) reconcile(ctx context.Context) error {
	found, err := r.read(ctx)
	if err != nil {
		return err
	}
	r.mu.Lock()
	view, version := r.view, r.version // after the read, because the view may have changed while the read was rate limited
	r.mu.Unlock()
	others := r.observe(found)
	d := r.decide(ctx, found, view)
	if turn := r.recordDecision(d, version, others); len(d.changes) == 0 || time.Now().Before(turn) {
		return nil
	}
	err = r.request(ctx, "ChangeResourceRecordSets", func(ctx context.Context) error { return r.o.API.Change(ctx, r.zone.ID, d.changes) })
	if err != nil {
		return fmt.Errorf("zone %s: %w", r.zone.ID, err)
	}
	r.writtenVersion, r.known = version, found.apply(r.o.Cluster, d.changes)
	for _, c := range d.changes {
		if c.Action == Create && c.Record.Type != "TXT" {
			r.o.Logger.Info("route53: written", "zone", r.zone.ID, "name", c.Record.Name, "addresses", c.Record.Values)
		}
	}
	r.written(version)
	return nil
}

// read finds the zone, once, and lists the cluster's domain in it.
func (r *Reconciler) read(ctx context.Context) (listing, error) {
	if r.zone.ID == "" {
		z, err := r.findZone(ctx)
		if err != nil {
			return nil, err
		}
		r.zone = z
		r.mu.Lock()
		r.status.Zone, r.status.ZoneName = z.ID, strings.TrimSuffix(z.Name, ".")
		r.mu.Unlock()
	}
	var records []Record
	for from := (&Cursor{Name: r.domain}); from != nil; {
		var page []Record
		var next *Cursor
		err := r.request(ctx, "ListResourceRecordSets", func(ctx context.Context) (err error) {
			page, next, err = r.o.API.Records(ctx, r.zone.ID, *from)
			return err
		})
		if err != nil {
			zone := r.zone.ID
			if stateOf(err) == Missing {
				r.zone = Zone{} // the zone may exist under another ID
			}
			return nil, fmt.Errorf("zone %s: %w", zone, err)
		}
		for _, record := range page {
			if below(record.Name, r.domain) {
				records = append(records, record)
			}
		}
		// A name and its subdomains are adjacent, and the listing started at the first of them.
		if n := len(page); n > 0 && !below(page[n-1].Name, r.domain) {
			next = nil
		}
		from = next
	}
	return newListing(r.o.Cluster, records), nil
}

// observe compares a listing with the previous one, and reports whether another writer changed the records.
func (r *Reconciler) observe(found listing) (others bool) {
	now := time.Now()
	maps.DeleteFunc(r.removed, func(_ netip.Addr, since time.Time) bool { return now.Sub(since) > removedRetention })
	if r.known != nil {
		for _, a := range without(r.known.addresses(), found.addresses()) {
			r.removed[a] = now
		}
		others = !maps.Equal(r.known.serials(), found.serials())
	}
	r.known = found
	return others
}

// serials returns the marker serials, which distinguish writes.
func (l listing) serials() map[key]int64 {
	serials := map[key]int64{}
	for k, s := range l {
		if s.serial > 0 {
			serials[k] = s.serial
		}
	}
	return serials
}

// decide computes the changes. It calls Options.Gone only if the result matters.
func (r *Reconciler) decide(ctx context.Context, found listing, view View) decision {
	removed := slices.Collect(maps.Keys(r.removed))
	d := decide(r.o.Cluster, found, view, nil, removed)
	if d.majority {
		clear(r.removed)
		return d
	}
	if len(d.held) == 0 || r.o.Gone == nil {
		return d
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	unseen := without(found.addresses(), view.Live)
	gone, err := r.o.Gone(ctx, unseen)
	if err != nil {
		r.o.Logger.Warn("route53: cannot determine which addresses are gone; keeping all", "addresses", unseen, "error", err)
		return d
	}
	gone = slices.DeleteFunc(normalizeAddrs(gone), func(a netip.Addr) bool { return !slices.Contains(unseen, a) })
	return decide(r.o.Cluster, found, view, gone, removed)
}

// recordDecision updates the status, schedules the next pass, and returns the time at which this master may write.
func (r *Reconciler) recordDecision(d decision, version int, others bool) (turn time.Time) {
	if len(d.changes) == 0 {
		r.succeeded()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	for _, f := range d.foreign {
		if !slices.Contains(r.status.Foreign, f) {
			r.o.Logger.Warn("route53: skipping a record that this cluster does not own; delete it to let rekindle manage the name", "record", f)
		}
	}
	r.status.Foreign, r.status.Held, r.status.LastRead = d.foreign, d.held, now
	if version != r.version {
		return r.earliestWrite() // the view changed during the EC2 query; Update has scheduled the next pass
	}
	if len(d.changes) == 0 {
		r.staleSince, r.pendingSince = time.Time{}, time.Time{}
		r.schedule(now.Add(spread(resyncInterval)))
		return now
	}
	if r.staleSince.IsZero() {
		r.staleSince = now
	}
	if others && r.writtenVersion == version {
		r.reverts++
		r.staleSince = now
	}
	turn = r.earliestWrite()
	r.schedule(turn.Add(rankJitter(r.view.Rank)))
	return turn
}

// written records a successful batch and schedules the read that verifies it.
func (r *Reconciler) written(version int) {
	r.metrics.writes.Inc()
	r.succeeded()
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	r.status.LastWrite = now
	if version == r.version {
		r.staleSince, r.pendingSince = time.Time{}, time.Time{}
		r.schedule(now.Add(spread(verifyAfter)))
	}
}
