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
func (k *Reconciler) reconcile(ctx context.Context) error {
	found, err := k.read(ctx)
	if err != nil {
		return err
	}
	k.mu.Lock()
	view, version := k.view, k.version // after the read, because the view may have changed while the read was rate limited
	k.mu.Unlock()
	others := k.learn(found)
	d := k.decide(ctx, found, view)
	if turn := k.recordDecision(d, version, others); len(d.changes) == 0 || time.Now().Before(turn) {
		return nil
	}
	err = k.request(ctx, "ChangeResourceRecordSets", func(ctx context.Context) error { return k.o.API.Change(ctx, k.zone.ID, d.changes) })
	if err != nil {
		return fmt.Errorf("zone %s: %w", k.zone.ID, err)
	}
	k.wrote, k.known = version, found.apply(k.o.Cluster, d.changes)
	for _, c := range d.changes {
		if c.Action == Create && c.Record.Type != "TXT" {
			k.o.Logger.Info("route53: written", "zone", k.zone.ID, "name", c.Record.Name, "addresses", c.Record.Values)
		}
	}
	k.written(version)
	return nil
}

// read finds the zone, once, and lists the cluster's domain in it.
func (k *Reconciler) read(ctx context.Context) (listing, error) {
	if k.zone.ID == "" {
		z, err := k.findZone(ctx)
		if err != nil {
			return nil, err
		}
		k.zone = z
		k.mu.Lock()
		k.status.Zone, k.status.ZoneName = z.ID, strings.TrimSuffix(z.Name, ".")
		k.mu.Unlock()
	}
	var records []Record
	for from := (&Cursor{Name: k.domain}); from != nil; {
		var page []Record
		var next *Cursor
		err := k.request(ctx, "ListResourceRecordSets", func(ctx context.Context) (err error) {
			page, next, err = k.o.API.Records(ctx, k.zone.ID, *from)
			return err
		})
		if err != nil {
			zone := k.zone.ID
			if stateOf(err) == Missing {
				k.zone = Zone{} // the zone may exist under another ID
			}
			return nil, fmt.Errorf("zone %s: %w", zone, err)
		}
		for _, r := range page {
			if below(r.Name, k.domain) {
				records = append(records, r)
			}
		}
		// A name and its subdomains are adjacent, and the listing started at the first of them.
		if n := len(page); n > 0 && !below(page[n-1].Name, k.domain) {
			next = nil
		}
		from = next
	}
	return newListing(k.o.Cluster, records), nil
}

// learn compares a listing with the previous one, and reports whether another writer changed the records.
func (k *Reconciler) learn(found listing) (others bool) {
	now := time.Now()
	maps.DeleteFunc(k.refused, func(_ netip.Addr, since time.Time) bool { return now.Sub(since) > refusedFor })
	if k.known != nil {
		for _, a := range without(k.known.addresses(), found.addresses()) {
			k.refused[a] = now
		}
		others = !maps.Equal(k.known.serials(), found.serials())
	}
	k.known = found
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
func (k *Reconciler) decide(ctx context.Context, found listing, view View) decision {
	refused := slices.Collect(maps.Keys(k.refused))
	d := decide(k.o.Cluster, found, view, nil, refused)
	if d.majority {
		clear(k.refused)
		return d
	}
	if len(d.held) == 0 || k.o.Gone == nil {
		return d
	}
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	unseen := without(found.addresses(), view.Live)
	gone, err := k.o.Gone(ctx, unseen)
	if err != nil {
		k.o.Logger.Warn("route53: cannot determine which addresses are gone; keeping all", "addresses", unseen, "error", err)
		return d
	}
	gone = slices.DeleteFunc(tidy(gone), func(a netip.Addr) bool { return !slices.Contains(unseen, a) })
	return decide(k.o.Cluster, found, view, gone, refused)
}

// recordDecision updates the status, schedules the next pass, and returns the time at which this master may write.
func (k *Reconciler) recordDecision(d decision, version int, others bool) (turn time.Time) {
	if len(d.changes) == 0 {
		k.succeeded()
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	now := time.Now()
	for _, f := range d.foreign {
		if !slices.Contains(k.status.Foreign, f) {
			k.o.Logger.Warn("route53: skipping a record that this cluster does not own; delete it to let rekindle manage the name", "record", f)
		}
	}
	k.status.Foreign, k.status.Held, k.status.LastRead = d.foreign, d.held, now
	if version != k.version {
		return k.earliestWrite() // the view changed during the EC2 query; Update has scheduled the next pass
	}
	if len(d.changes) == 0 {
		k.wrong, k.moving = time.Time{}, time.Time{}
		k.schedule(now.Add(spread(driftEvery)))
		return now
	}
	if k.wrong.IsZero() {
		k.wrong = now
	}
	if others && k.wrote == version {
		k.undone++
		k.wrong = now
	}
	turn = k.earliestWrite()
	k.schedule(turn.Add(rankJitter(k.view.Rank)))
	return turn
}

// written records a successful batch and schedules the read that verifies it.
func (k *Reconciler) written(version int) {
	k.metrics.writes.Inc()
	k.succeeded()
	k.mu.Lock()
	defer k.mu.Unlock()
	now := time.Now()
	k.status.LastWrite = now
	if version == k.version {
		k.wrong, k.moving = time.Time{}, time.Time{}
		k.schedule(now.Add(spread(verifyAfter)))
	}
}
