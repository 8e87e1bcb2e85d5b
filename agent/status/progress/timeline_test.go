package progress

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

func TestTimeline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		id := Identity{Cluster: "prod", Role: "master", Instance: "i-0abc12de34f567890"}
		tl := NewTimeline("boot", time.Now())
		ctx := WithTimeline(t.Context(), tl)
		ctx, assets := Step(ctx, "assets")
		_, object := Step(ctx, "bin/kubelet")
		object.AddBytes(7)
		object.Attempt()
		object.Attempt()
		if Current(ctx) != assets {
			t.Error("the current step is not the innermost")
		}
		time.Sleep(time.Second)
		object.Done(errors.New("sha256 mismatch"))
		time.Sleep(time.Second)
		object.Done(nil) // a deferred call after an early one
		assets.Done(nil)
		tl.Root.Done(nil)
		tl.Identify(id)

		got := tl.Snapshot()
		start := tl.Root.Start.Round(0).UTC()
		want := &Timeline{
			Identity: id,
			Taken:    start.Add(2 * time.Second),
			Root: &Span{Name: "boot", Start: start, End: start.Add(2 * time.Second), Steps: []*Span{
				{Name: "assets", Start: start, End: start.Add(2 * time.Second), Steps: []*Span{
					{Name: "bin/kubelet", Start: start, End: start.Add(time.Second), Bytes: 7, Attempts: 2, Error: "sha256 mismatch"},
				}},
			}},
		}
		if diff := cmp.Diff(want, got, cmpopts.IgnoreUnexported(Span{})); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	})
}

func TestNoTimeline(t *testing.T) {
	ctx, s := Step(t.Context(), "x")
	s.AddBytes(1)
	s.Attempt()
	s.Done(errors.New("x"))
	if s != nil || Current(ctx) != nil {
		t.Error("a step without a timeline")
	}
}

// The timeline keeps only a few spans of a repeated step, including the last one.
func TestRepeatedSteps(t *testing.T) {
	timeline := NewTimeline("boot", time.Now())
	ctx := WithTimeline(t.Context(), timeline)
	for i := range 10000 {
		_, span := Step(ctx, "look")
		span.AddBytes(3)
		span.Done(fmt.Errorf("attempt %d", i))
	}
	_, other := Step(ctx, "apply")
	other.Done(nil)
	root := timeline.Snapshot().Root
	if n := root.Total(); n != 3*10000 {
		t.Errorf("%d bytes of %d", n, 3*10000)
	}
	steps := root.Steps
	if n := len(steps); n > 30 || steps[0].Error != "attempt 0" || steps[n-2].Error != "attempt 9999" || steps[n-1].Name != "apply" {
		t.Errorf("%d steps, from %+v to %+v", n, steps[0], steps[n-1])
	}
}
