package undelete

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"rekindle/agent/kube"
	"rekindle/internal/human"
	"rekindle/internal/sleep"
	"rekindle/operator/history/objects"
)

const (
	fieldManager = "rekindle-undelete"
	// settleWithin is how long a stage waits for what earlier ones have begun: a definition is served, a default account exists.
	// It is also how long controllers have to make an owner.
	settleWithin = 30 * time.Second
	retryAfter   = time.Second / 2
)

// Progress is told of Apply's progress, by one goroutine at a time.
type Progress struct {
	Done    func(Step)
	Note    func(Step, string)   // something has turned out differently from the plan
	Partial func(Step, string)   // the object lacks an owner that should have come
	Dropped func(Step, []string) // the object lacks these fields
	Waits   func(what string, atMost time.Duration)
}

// applier is one call of Apply.
type applier struct {
	*Cluster
	plan Plan

	mu      sync.Mutex
	report  Progress
	written map[*Object]bool
	missing map[*Object][]metav1.OwnerReference
}

// failure is a step whose last attempt has failed.
type failure struct {
	Step
	err error
}

// Apply carries out a plan. It stops after a stage in which a step has failed.
func (c *Cluster) Apply(ctx context.Context, plan Plan, report Progress) error {
	a := &applier{Cluster: c, plan: plan, report: report, written: map[*Object]bool{}, missing: map[*Object][]metav1.OwnerReference{}}
	for now := containers; now <= quotas; now++ {
		if err := a.settle(ctx, plan.in(now), a.write); err != nil {
			return err
		}
	}
	for now := quotas; now >= containers; now-- { // the namespace is finished last
		if err := a.settle(ctx, plan.in(now), a.finish); err != nil {
			return err
		}
	}
	return a.awaitOwners(ctx)
}

// settle calls do for the steps, in rounds, while some fail with an error that may pass. So no step keeps another from its attempt.
func (a *applier) settle(ctx context.Context, steps Plan, do func(context.Context, Step) error) error {
	var refused []failure
	var deadline time.Time
	awaited := map[*Object]bool{}
	for {
		var passing []failure
		for _, f := range a.try(ctx, steps, do) {
			if mayPass(f.err) {
				passing = append(passing, f)
			} else {
				refused = append(refused, f)
			}
		}
		if deadline.IsZero() {
			deadline = time.Now().Add(settleWithin)
		}
		if len(passing) == 0 || time.Now().After(deadline) {
			return a.explain(ctx, append(refused, passing...))
		}

		steps = nil
		started := map[*Object]bool{}
		for _, f := range passing {
			steps = append(steps, f.Step)
			service := a.plan.webhookOf(f.err)
			if service == nil || started[service] {
				continue
			}
			if final := a.startWebhook(ctx, service); len(final) > 0 {
				return a.explain(ctx, final)
			}
			if !awaited[service] {
				deadline = time.Now().Add(webhookWithin)
				a.report.Waits("for the webhook behind "+service.String(), webhookWithin)
			}
			started[service], awaited[service] = true, true
		}
		if err := sleep.For(ctx, retryAfter); err != nil {
			return err
		}
	}
}

// try calls do once for each step.
func (a *applier) try(ctx context.Context, steps Plan, do func(context.Context, Step) error) (failures []failure) {
	errs := make([]error, len(steps))
	var group errgroup.Group
	group.SetLimit(atOnce)
	for i, s := range steps {
		group.Go(func() error { errs[i] = do(ctx, s); return nil })
	}
	_ = group.Wait()

	for i, err := range errs {
		if err != nil {
			failures = append(failures, failure{steps[i], err})
		}
	}
	return failures
}

// explain returns the failures as one error, with the way around each webhook that should have returned.
func (a *applier) explain(ctx context.Context, failures []failure) error {
	if len(failures) > 0 && ctx.Err() != nil {
		return context.Cause(ctx)
	}

	var errs, remedies []error
	explained := map[string]bool{}
	for _, f := range failures {
		errs = append(errs, fmt.Errorf("%s: %w", f.Ref, f.err))
		named := webhookName.FindStringSubmatch(f.err.Error())
		if named != nil && !explained[named[1]] && a.plan.webhookOf(f.err) != nil {
			explained[named[1]], remedies = true, append(remedies, a.wayAround(ctx, named[1]))
		}
	}
	return errors.Join(append(errs, remedies...)...)
}

func mayPass(err error) bool {
	switch apierrors.ReasonForError(err) {
	case metav1.StatusReasonNotFound, metav1.StatusReasonInternalError, metav1.StatusReasonServiceUnavailable, metav1.StatusReasonTimeout:
		return true
	case metav1.StatusReasonForbidden: // admission refuses a pod until it has seen its account
		return strings.Contains(err.Error(), "not found")
	}
	return errors.Is(err, kube.ErrNoKind)
}

// write carries out a step, unless it has done so before.
func (a *applier) write(ctx context.Context, s Step) (err error) {
	a.mu.Lock()
	done := a.written[s.Object] || !s.Action.Writes()
	a.mu.Unlock()
	if done {
		return nil
	}

	var note string
	var lost []string
	switch s.Action {
	case Create:
		note, lost, err = a.create(ctx, s)
	case Reserve:
		err = a.reserve(ctx, s.Object)
	case Amend:
		err = a.amend(ctx, s)
	}
	if err != nil {
		return err
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	a.written[s.Object] = true
	a.report.Done(s)
	if note != "" {
		a.report.Note(s, note)
	}
	if len(lost) > 0 {
		a.report.Dropped(s, lost)
	}
	return nil
}

// create returns a note on what differs from the plan, and the fields that the API has dropped.
func (c *Cluster) create(ctx context.Context, s Step) (note string, lost []string, err error) {
	r, err := c.resource(ctx, s.New.GroupVersionKind(), s.Namespace)
	if account := s.account(); err == nil && account.Name != "" {
		err = c.checkAccount(ctx, account)
	}
	if err != nil {
		return "", nil, err
	}

	options := metav1.CreateOptions{FieldManager: fieldManager, FieldValidation: metav1.FieldValidationIgnore} // they are named below
	got, err := r.Create(ctx, s.New, options)
	taken := func(what string) bool {
		return s.Type == services && err != nil && strings.Contains(err.Error(), "provided "+what+" is already allocated")
	}
	if taken("IP") { // the API server allocates it before the ports
		remove(s.New, "spec", "clusterIP", "clusterIPs")
		note = "its cluster IP was taken, so it has another"
		got, err = r.Create(ctx, s.New, options)
	}
	if taken("port") {
		forgetNodePorts(s.New)
		note = human.Join("; ", note, "one of its node ports was taken, so it has others")
		got, err = r.Create(ctx, s.New, options)
	}
	if apierrors.IsAlreadyExists(err) {
		return "it was created meanwhile, and stays as it is", nil, nil
	}
	if err != nil {
		return "", nil, err
	}
	return note, slices.Compact(slices.Sorted(slices.Values(append(dropped(s.New, got), s.Drops...)))), nil
}

func forgetNodePorts(service *unstructured.Unstructured) {
	remove(service, "spec", "healthCheckNodePort")
	ports, _, _ := unstructured.NestedFieldNoCopy(service.Object, "spec", "ports")
	for _, port := range objects.Items(ports) {
		delete(port, "nodePort")
	}
}
