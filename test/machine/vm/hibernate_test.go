//go:build vm

package vm

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"
)

// asleep is how long the machine sleeps, long enough for etcd's and the kubelet's leases to expire.
const asleep = time.Minute

// hibernate suspends and wakes the master. Its clocks jump, all processes continue, and the agent applies its plan again.
func (b *bench) hibernate(t *testing.T, n *node, before data) {
	ctx, cancel := context.WithTimeout(t.Context(), bootLimit)
	defer cancel()
	if err := n.machine.Sleep(ctx); err != nil {
		t.Fatal(errors.Join(err, keep(n, "failed-"+n.options.Name+".log")))
	}
	time.Sleep(asleep)
	woke := time.Now()
	if err := n.machine.Wake(ctx); err != nil {
		t.Fatal(err)
	}
	err := await(ctx, "the plan is applied again", func(ctx context.Context) error { return n.appliedSince(ctx, woke) })
	if err != nil {
		t.Fatal(errors.Join(err, keep(n, "failed-"+n.options.Name+".log")))
	}
	applied := time.Since(woke)
	after, err := b.look(ctx, n, firstStore)
	if err != nil {
		t.Fatal(err)
	}
	if after.UID != before.UID || after.Generation != before.Generation || after.Digest != before.Digest {
		t.Errorf("generation %d of %s with %d keys, was %d of %s with %d", after.Generation, after.UID, after.Keys, before.Generation, before.UID, before.Keys)
	}
	a, err := b.administrator(ctx, n, firstStore)
	if err == nil {
		err = a.runsPods(ctx, n.ID)
	}
	if err = errors.Join(err, n.sober()); err != nil {
		t.Error(err)
	}
	t.Logf("applied again %.1f s after it woke up, %d keys, and pods run after %.1f s", applied.Seconds(), after.Keys, time.Since(woke).Seconds())
}

// appliedSince returns nil once the agent has applied its plan after start and is ready.
func (n *node) appliedSince(ctx context.Context, start time.Time) error {
	text, err := n.metrics(ctx)
	if err != nil {
		return err
	}
	_, value, _ := strings.Cut(text, "\nrekindle_last_apply_timestamp_seconds ")
	value, _, _ = strings.Cut(value, "\n")
	at, err := strconv.ParseFloat(value, 64)
	if err != nil {
		return err
	}
	if at < float64(start.Unix()) {
		return fmt.Errorf("the last time was %.0f s before it woke up", float64(start.Unix())-at)
	}
	if state, err := n.state(ctx); state != "ready" {
		return errors.Join(fmt.Errorf("it is %q", state), err)
	}
	return nil
}
