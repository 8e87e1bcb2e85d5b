package kube

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
)

// The lease timings are client-go's defaults for control plane components (k8s.io/component-base/config). Shorter ones detect a dead
// holder sooner, but cost the API server more writes.
const (
	leaseNamespace = "kube-system"
	leaseDuration  = 15 * time.Second
	leaseDeadline  = 10 * time.Second // a holder that cannot renew for this long stops, before others take over
	leaseRetry     = 2 * time.Second
)

// Lead runs do on one node at a time: the holder of the named Lease in kube-system. self is this node's holder identity. do's context is
// cancelled when the lease is lost, and do is called again when the lease is reacquired. Lead returns when ctx ends.
func Lead(ctx context.Context, c *Client, name, self string, logger *slog.Logger, do func(ctx context.Context)) {
	Campaign(ctx, c, name, self, func(err error) {
		if err != nil {
			logger.Debug("lease", "lease", name, "error", err)
		}
	}, do)
}

// Campaign is Lead for a caller that acts on errors. attempted gets the error of each attempt to acquire
// the lease, or nil. It never runs beside do.
func Campaign(ctx context.Context, c *Client, name, self string, attempted func(error), do func(ctx context.Context)) {
	l := &lease{client: c, name: name, self: self}
	for ctx.Err() == nil {
		held, err := l.renew(ctx)
		if ctx.Err() == nil {
			attempted(err)
		}
		if held {
			l.lead(ctx, do)
			continue
		}
		select {
		case <-ctx.Done():
		case <-time.After(leaseRetry):
		}
	}
}

// lease is one node's view of a Lease. Its timestamps come from other clocks, so expiry depends only on how long it stays unchanged.
type lease struct {
	client     *Client
	name, self string
	seen       string // the last observed resource version
	since      time.Time
}

// lead runs do while renewing the lease, and then releases the lease.
func (l *lease) lead(ctx context.Context, do func(context.Context)) {
	leading, stop := context.WithCancel(ctx)
	defer stop()
	done := make(chan struct{})
	go func() {
		defer close(done)
		do(leading)
	}()
	renewed := time.Now()
	for {
		select {
		case <-done:
			l.release(ctx)
			return
		case <-ctx.Done():
			<-done
			l.release(ctx)
			return
		case <-time.After(leaseRetry):
		}
		renewCtx, cancel := context.WithDeadline(ctx, renewed.Add(leaseDeadline))
		held, err := l.renew(renewCtx)
		cancel()
		switch {
		case err == nil && held:
			renewed = time.Now()
		case err == nil, time.Since(renewed) >= leaseDeadline:
			stop()
			<-done
			return
		}
	}
}

// renew acquires or renews the lease, and reports whether this node holds it.
func (l *lease) renew(ctx context.Context) (held bool, err error) {
	now := metav1.NowMicro()
	record, err := Get[coordinationv1.Lease](ctx, l.client, Leases, leaseNamespace, l.name)
	if apierrors.IsNotFound(err) {
		record = &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Name: l.name, Namespace: leaseNamespace}}
		l.take(record, now)
		return l.write(ctx, record)
	}
	if err != nil {
		return false, err
	}
	if record.ResourceVersion != l.seen {
		l.seen, l.since = record.ResourceVersion, time.Now()
	}
	holder := ptr.Deref(record.Spec.HolderIdentity, "")
	if holder != "" && holder != l.self && time.Since(l.since) < leaseDuration {
		return false, nil
	}
	if holder != l.self {
		l.take(record, now)
	}
	record.Spec.RenewTime = &now
	return l.write(ctx, record)
}

func (l *lease) take(record *coordinationv1.Lease, now metav1.MicroTime) {
	record.Spec.HolderIdentity = &l.self
	record.Spec.LeaseDurationSeconds = new(int32(leaseDuration / time.Second))
	record.Spec.AcquireTime, record.Spec.RenewTime = &now, &now
	record.Spec.LeaseTransitions = new(ptr.Deref(record.Spec.LeaseTransitions, 0) + 1)
}

// write succeeds only if nobody else wrote since the record was read.
func (l *lease) write(ctx context.Context, record *coordinationv1.Lease) (held bool, err error) {
	record.APIVersion, record.Kind = "coordination.k8s.io/v1", "Lease"
	_, err = Write(ctx, l.client, Leases, record)
	if apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) {
		return false, nil // another node was faster
	}
	if err != nil {
		return false, fmt.Errorf("lease %s: %w", l.name, err)
	}
	return true, nil
}

// release lets another node take the lease at once.
func (l *lease) release(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaseRetry)
	defer cancel()
	record, err := Get[coordinationv1.Lease](ctx, l.client, Leases, leaseNamespace, l.name)
	if err != nil || ptr.Deref(record.Spec.HolderIdentity, "") != l.self {
		return
	}
	record.Spec.HolderIdentity = new("")
	_, _ = l.write(ctx, record) // on failure, other nodes wait for the lease to expire
}
