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

	"rekindle/agent/human"
	"rekindle/agent/kube"
	"rekindle/agent/sleep"
	"rekindle/operator/objects"
)

const (
	fieldManager = "rekindle-undelete"
	// settleWithin is how long a stage waits for what earlier ones have begun: a definition is served, a default account exists.
	settleWithin = 30 * time.Second
)

// Report is told of Apply's progress, by one goroutine at a time.
type Report struct {
	Done func(Step)
	Note func(Step, string) // something has turned out differently from the plan
}

// Apply carries out a plan. It stops after a stage in which a step has failed.
func (c *Cluster) Apply(ctx context.Context, plan Plan, report Report) error {
	for now := containers; now <= quotas; now++ {
		if err := plan.run(ctx, now, report, c.write); err != nil {
			return err
		}
	}

	report.Done = func(Step) {}
	ready := slices.DeleteFunc(slices.Clone(plan), func(s Step) bool {
		return s.Action.Writes() && slices.ContainsFunc(s.Was.GetOwnerReferences(), plan.holds)
	})
	for now := quotas; now >= containers; now-- { // the namespace is finished last
		if err := ready.run(ctx, now, report, c.finish); err != nil {
			return err
		}
	}
	return nil
}

// run calls do for the steps of a stage that write, and repeats a call whose error may pass.
func (p Plan) run(ctx context.Context, now stage, report Report, do func(context.Context, Step) (note string, err error)) error {
	var mu sync.Mutex
	var failures []error
	var group errgroup.Group
	group.SetLimit(atOnce)
	settled := time.Now().Add(settleWithin)

	for _, s := range p {
		if stageOf(s.Ref) != now || !s.Action.Writes() {
			continue
		}
		group.Go(func() error {
			note, err := do(ctx, s)
			for mayPass(err) && time.Now().Before(settled) && sleep.For(ctx, time.Second/2) == nil {
				note, err = do(ctx, s)
			}

			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failures = append(failures, fmt.Errorf("%s: %w", s.Ref, err))
				return context.Cause(ctx)
			}
			report.Done(s)
			if note != "" {
				report.Note(s, note)
			}
			return nil
		})
	}

	if err := group.Wait(); err != nil {
		return err
	}
	return errors.Join(failures...)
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

func (c *Cluster) write(ctx context.Context, s Step) (note string, err error) {
	switch s.Action {
	case Create:
		return c.create(ctx, s)
	case Reserve:
		return "", c.reserve(ctx, s.Object)
	case Amend:
		return "", c.amend(ctx, s)
	}
	return "", nil
}

func (c *Cluster) create(ctx context.Context, s Step) (note string, err error) {
	r, err := c.resource(ctx, s.New.GroupVersionKind(), s.Namespace)
	if err != nil {
		return "", err
	}

	options := metav1.CreateOptions{FieldManager: fieldManager}
	_, err = r.Create(ctx, s.New, options)
	taken := func(what string) bool {
		return s.Type == services && err != nil && strings.Contains(err.Error(), "provided "+what+" is already allocated")
	}
	if taken("IP") { // the API server allocates it before the ports
		remove(s.New, "spec", "clusterIP", "clusterIPs")
		note = "its cluster IP was taken, so it has another"
		_, err = r.Create(ctx, s.New, options)
	}
	if taken("port") {
		forgetNodePorts(s.New)
		note = human.Join("; ", note, "one of its node ports was taken, so it has others")
		_, err = r.Create(ctx, s.New, options)
	}
	if apierrors.IsAlreadyExists(err) {
		return "it was created meanwhile, and stays as it is", nil
	}
	return note, err
}

func forgetNodePorts(service *unstructured.Unstructured) {
	remove(service, "spec", "healthCheckNodePort")
	ports, _, _ := unstructured.NestedFieldNoCopy(service.Object, "spec", "ports")
	for _, port := range objects.Items(ports) {
		delete(port, "nodePort")
	}
}
