package memory

import (
	"slices"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/rollout/record"
)

// Step is a change that the node has passed before its last one, and can still take back.
type Step struct {
	From   assets.Publication `json:"from"`
	Until  time.Time          `json:"until"`
	Limit  time.Duration      `json:"limit"`
	Exempt []string           `json:"exempt,omitempty"`
}

// Push begins a trial. The way back from the previous trial stays.
func (m *Memory) Push(next *Trial) {
	if t := m.Trial; m.Phase() == PhasePassed {
		m.Earlier = append(slices.Clip(m.Earlier), Step{From: m.Kept, Until: t.Until, Limit: t.Limit, Exempt: t.Exempt})
	}
	m.Expire()
	m.Kept, m.Earlier = m.Accepted(), record.Thinned(m.Earlier, false)
	m.SetTrial(next)
}

// Pop puts the kept publication on trial again, with the last step as its way back.
func (m *Memory) Pop() {
	at := len(m.Earlier) - 1
	step := m.Earlier[at]
	m.SetTrial(&Trial{Publication: m.Kept, Phase: PhasePassed, Until: step.Until, Limit: step.Limit, Exempt: step.Exempt, Served: true})
	m.Kept, m.Earlier = step.From, m.Earlier[:at]
}

// Expire forgets the steps whose time is over, and reports whether there were any. It leaves time to judge a fault that began
// before a step's end.
func (m *Memory) Expire() bool {
	had := len(m.Earlier)
	m.Earlier = slices.DeleteFunc(slices.Clone(m.Earlier), func(s Step) bool { return time.Since(s.Until) > 2*s.Limit })
	return len(m.Earlier) < had
}
