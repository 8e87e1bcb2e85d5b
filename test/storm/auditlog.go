package storm

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"rekindle/agent/controlplane/auditlog"
	"rekindle/test/storm/witness"
)

// auditLoss is how much of its audit log a killed master may lose.
const auditLoss = 10 * time.Second

var writeMark = regexp.MustCompile(`write-\d+-\w+`)

// checkAuditLog looks for each acknowledged write in the output of `rekindle audit`.
func (s *storm) checkAuditLog(ctx context.Context) error {
	pass(ctx, auditlog.IdleInterval+time.Minute/2) // until a killed master counts as silent
	seen := s.report.Seen
	said, err := s.Command(ctx, "audit", "cm/"+seen.Object, "--verb", "create,update", "--format", "json", "--store", s.store(),
		"--since", seen.From.Format(time.RFC3339))
	if err != nil {
		return err
	}

	records, gaps := map[string]int{}, 0
	for line := range strings.Lines(said) {
		if strings.HasPrefix(line, "gap:") {
			s.log("%s", strings.TrimSpace(line))
			gaps++
		} else if strings.Contains(line, `"code":20`) {
			records[writeMark.FindString(line)]++
		}
	}

	var errs []error
	writes, lost := 0, 0
	for _, op := range seen.History {
		if !op.Acknowledged || op.Wrote.Nonce == "" || op.From.Before(seen.From) {
			continue
		}
		writes++
		switch n := records[op.Wrote.Mark()]; {
		case n == 0 && s.mayLoseRecord(op.Span):
			lost++
		case n != 1:
			errs = append(errs, fmt.Errorf("%s of %s has %d audit records, want 1", op.Wrote.Mark(), op.To.Format(time.TimeOnly), n))
		}
	}
	if lost > 0 && gaps == 0 && !slices.ContainsFunc(s.report.Happenings, func(h *Happening) bool { return h.Kind == "released-ami" }) {
		errs = append(errs, errors.New("`rekindle audit` reports no gap"))
	}
	s.log("audit log: %d numbered writes, %d lost with killed masters, %d wrong, %d gaps reported", writes, lost, len(errs), gaps)
	return errors.Join(errs[:min(len(errs), 5)]...)
}

// mayLoseRecord reports whether a master was killed just after a write, or in a front that has also kept it from the store.
func (s *storm) mayLoseRecord(write witness.Span) bool {
	kills := func(e Event) bool { return kindOf(e).destroys || kindOf(e).ends && s.traits.Has("hooks", "none") }
	delays := func(e Event) bool { return kindOf(e).delays || kindOf(e).mutes }
	near := witness.Span{From: write.From.Add(-time.Second), To: write.To.Add(auditLoss)} // a machine takes a moment to die

	return slices.ContainsFunc(s.report.Happenings, func(h *Happening) bool {
		return kills(h.Event) && h.Span.Overlaps(near)
	}) || slices.ContainsFunc(s.report.Passages, func(p Passage) bool {
		hurries := func(e Event) bool { return kills(e) || kindOf(e).deadline }
		return p.Overlaps(near) && slices.ContainsFunc(p.Front, hurries) && slices.ContainsFunc(p.Front, delays)
	})
}
