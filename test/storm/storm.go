package storm

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/store"
	"rekindle/test/fake/cloud"
	"rekindle/test/storm/witness"
)

// storm is one run.
type storm struct {
	*World
	traits    Traits
	records   *store.S3
	witnesses *witness.Group
	log       func(format string, args ...any)
	scratch   string // a directory

	interrupted func() error // by the user, after which all fails

	publishing  sync.Mutex // guards the directory, settings and keys
	original    []byte     // the world's cluster.yaml
	settings    settings
	keys        []signingKey // in use, oldest first
	nextVersion string       // of Kubernetes, once the directory has its files
	committed   atomic.Int32 // see commitTo

	launching sync.Mutex // guards launch, and the room for more machines
	launch    launchSettings

	rotating   sync.Mutex
	rotation   [][2]string // the steps that are left, with their authority
	hadWebhook atomic.Bool // in this front
	frozen     sync.Map    // by instance

	mu     sync.Mutex
	report Report
}

// blow boots a cluster, and sends it fronts until one does not pass or a time is over. An error means that the storm could not begin.
func (s *storm) blow(ctx context.Context, fronts iter.Seq[Front], length time.Duration) error {
	s.log("the world is %s", s.traits)
	if err := s.boot(ctx); err != nil {
		return err
	}
	sampling, stop := context.WithCancel(ctx)
	var samplers sync.WaitGroup
	samplers.Go(func() { s.sampleStates(sampling) })
	samplers.Go(func() { s.sampleLevels(sampling) })

	start := time.Now()
	for front := range fronts {
		if time.Since(start) >= length || !s.endure(ctx, front) {
			break
		}
	}

	stop()
	samplers.Wait()
	r := &s.report
	r.Seen, r.Replaced = s.witnesses.Stop(), len(s.Cloud.Instances())-len(s.Nodes())
	s.find(r.Seen.Consistent(r.Restores...), r.Seen.Admitted(), checkBlame(r.Seen, r.Happenings, r.Outages), checkLevels(r.Levels))
	s.find(r.Routine.check(s.traits, r.Seen.Length(), r.Passages))
	if s.Real {
		s.find(s.checkAuditLog(ctx))
	}
	return nil
}

func (s *storm) boot(ctx context.Context) (err error) {
	s.records, s.settings = store.NewS3(s.S3.Client(), s.Bucket, ""), s.traits.settings()
	s.Cloud.SetDelays(s.delays())
	s.Cloud.Subscribe(cloud.Subscriber{OnTerminate: func(i *cloud.Instance) { s.find(s.Disks.unmount(i.ID)) }})
	if s.original, err = os.ReadFile(filepath.Join(s.Assets, "cluster.yaml")); err != nil {
		return err
	}
	if err := s.publishWithNewKey(ctx); err != nil {
		return err
	}

	if err := s.createGroups(); err != nil {
		return err
	}
	if err := s.awaitWhole(ctx, nil); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, wholeWithin/2)
	defer cancel()
	users, err := s.Witnesses(ctx)
	if s.traits.Has("objects", "large") {
		users.Padding = largeObject
	}
	if err == nil {
		s.witnesses, err = witness.Start(ctx, users)
	}
	return err
}

// endure lets a front pass, and reports whether the cluster is whole again.
func (s *storm) endure(ctx context.Context, front Front) bool {
	passage := Passage{Front: front, Planned: !slices.ContainsFunc(front, func(e Event) bool { return !kindOf(e).planned })}
	passage.From = time.Now()
	generation, earlier := s.generation(ctx), len(s.report.Happenings)
	s.hadWebhook.Store(false)

	var events sync.WaitGroup
	for _, e := range front {
		events.Go(func() {
			if pass(ctx, e.After); ctx.Err() == nil {
				s.happen(ctx, &Happening{Event: e}, kindOf(e).do)
			}
		})
	}
	events.Wait()
	if s.Net != nil {
		s.Net.Mend()
	}

	over := time.Now()
	err := s.awaitWhole(ctx, front)
	passage.To, passage.Healing = time.Now(), time.Since(over).Round(time.Second)
	s.find(err)
	s.log("front %d is over, %s after its last event", len(s.report.Passages)+1, passage.Healing)

	happened := s.report.Happenings[earlier:]
	s.find(checkInterruptions(s.witnesses.Testimony(), passage.Span, happened))
	if passage.Planned && s.hidesPlannedWork() {
		if harm, _ := s.witnesses.Testimony().Harm(passage.Span); len(harm) > 0 {
			s.find(fmt.Errorf("planned work was noticed: %w", witness.Complaint(harm)))
		}
	}
	s.report.Passages = append(s.report.Passages, passage)
	s.report.Restores = append(s.report.Restores, s.traits.losses(happened, passage.To, s.generation(ctx)-generation)...)
	if err == nil && s.AddImage != nil {
		s.find(s.pullNewImage(ctx))
	}
	return err == nil
}

// hidesPlannedWork reports whether promise 10 applies. It takes three masters and the hooks, and only real Kubernetes can show it.
func (s *storm) hidesPlannedWork() bool {
	return s.Real && s.traits.masters() >= 3 && s.traits.Has("hooks", "module")
}

func (s *storm) generation(ctx context.Context) int {
	lineage, _, err := etcd.ReadLineage(ctx, s.records, "main")
	if err != nil {
		s.find(err)
		return 0
	}
	return lineage.Generation
}

// happen does an event, and records it.
func (s *storm) happen(ctx context.Context, h *Happening, do action) {
	s.log("%s begins", h.Kind)
	h.Span.From = time.Now()
	err := do(ctx, s, h)
	h.Span.To, h.LeftOut = time.Now(), errors.Is(err, errLeftOut)
	s.log("%s", h)
	if err != nil && !h.LeftOut {
		s.find(fmt.Errorf("%s: %w", h.Kind, err))
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.report.Happenings = append(s.report.Happenings, h)
}

// find records broken promises. It ignores nil.
func (s *storm) find(errs ...error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, err := range errs {
		if err != nil && s.interrupted() == nil {
			s.log("BROKEN: %v", err)
			s.report.Findings = append(s.report.Findings, time.Now().Format(time.TimeOnly)+" "+err.Error())
		}
	}
}

// pass waits for a time, or until ctx ends.
func pass(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
