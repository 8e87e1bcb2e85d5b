package storm

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"rekindle/test/storm/witness"
)

const (
	// mostInterruptions is how often a witness may begin to fail in one front, apart from the faults that cut it off. The only master
	// interrupts it for a bad publication, for its way back, for the correction, and once for each other event.
	mostInterruptions = 10
	// nameWithin is how long a witness may suffer before the status has to name the master that is the cause.
	nameWithin = time.Minute
)

// checkInterruptions returns an error if a witness was interrupted again and again in a front.
func checkInterruptions(seen witness.Testimony, front witness.Span, events []*Happening) error {
	cutsOff := func(o witness.Observation) bool {
		return slices.ContainsFunc(events, func(h *Happening) bool { return kindOf(h.Event).flickers && h.lingers().Overlaps(o.Span) })
	}

	counts := map[string]int{}
	for _, o := range seen.Sufferings() {
		if !o.From.Before(front.From) && !cutsOff(o) {
			counts[o.Witness]++
		}
		if counts[o.Witness] > mostInterruptions {
			return fmt.Errorf("a service was interrupted over %d times in one front, again for %s", mostInterruptions, o)
		}
	}
	return nil
}

// checkBlame returns an error if masters were out and a witness suffered for a minute, and the status then named none of them.
func checkBlame(seen witness.Testimony, events []*Happening, outages []Outage) (err error) {
	for _, suffering := range seen.Sufferings() {
		for _, v := range seen.Verdicts {
			minute := witness.Span{From: v.At.Add(-nameWithin), To: v.At}
			unreadable := slices.ContainsFunc(events, func(h *Happening) bool { return h.Kind == "s3-trouble" && h.lingers().Overlaps(minute) })
			if !covers(suffering.Span, minute) || unreadable {
				continue
			}

			var out []string
			for _, o := range outages {
				if covers(o.Span, minute) {
					out = append(out, o.Instance)
				}
			}
			named := func(id string) bool { return strings.Contains(accusations(v.Said), id) }
			if len(out) > 0 && !slices.ContainsFunc(out, named) {
				return errors.Join(fmt.Errorf("the status of %s names none of %v, despite %s", v.At.Format(time.TimeOnly), out, suffering),
					errors.New(v.Said))
			}
		}
	}
	return nil
}

func covers(outer, inner witness.Span) bool {
	return !outer.From.After(inner.From) && !outer.To.Before(inner.To)
}

// accusing matches the paragraphs of a status that say what is wrong. The others name healthy instances too.
var accusing = regexp.MustCompile(`(?m)^(problems|absent) .*(\n .*)*`)

func accusations(status string) string { return strings.Join(accusing.FindAllString(status, -1), "\n") }

// Outage is a time in which a master's machine was frozen, hung or stopped.
type Outage struct {
	witness.Span
	Instance string
}

// noteOutages extends the outages of the masters that are out now.
func (s *storm) noteOutages() {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, all := time.Now(), &s.report.Outages
	for _, i := range s.Cloud.Instances() {
		_, frozen := s.frozen.Load(i.ID)
		isOut := frozen || i.Impairment().IgnoresShutdown && i.State() == "running" || i.State() == "stopped"
		if i.Group != masters || i.State() == "terminated" || !isOut {
			continue
		}

		at := slices.IndexFunc(*all, func(o Outage) bool { return o.Instance == i.ID && now.Sub(o.To) < 5*time.Second })
		if at < 0 {
			at, *all = len(*all), append(*all, Outage{Span: witness.Span{From: now}, Instance: i.ID})
		}
		(*all)[at].To = now
	}
}

// setFrozen freezes or thaws a machine, and remembers which.
func (s *storm) setFrozen(id string, frozen bool) error {
	s.frozen.Delete(id)
	err := s.Freeze(id, frozen)
	if frozen && err == nil {
		s.frozen.Store(id, true)
	}
	return err
}
