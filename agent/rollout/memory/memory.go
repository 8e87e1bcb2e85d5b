// Package memory has what a node keeps on its disk about publications: the one that it runs, its trial, and its ways back.
package memory

import (
	"slices"

	"rekindle/agent/assets"
	"rekindle/agent/rollout/record"
	"rekindle/internal/sleep"
)

// Memory is what a node keeps on its disk about publications.
type Memory struct {
	Kept    assets.Publication `json:"kept"`             // the publication that the node runs, or goes back to
	Booted  string             `json:"booted,omitempty"` // see record.NodeReport
	Trial   *Trial             `json:"trial,omitempty"`
	Earlier []Step             `json:"earlier,omitempty"` // the ways back from Kept, oldest first
	Proof   *PendingProof      `json:"doubt,omitempty"`
	// Rejected are the publications that the node does not take again, besides that of a refused Trial.
	Rejected []Rejection `json:"rejected,omitempty"`
	Pause    Pause       `json:"pause,omitzero"`

	// Failed lists the publications with which the current boot has failed, the latest last. Switches counts how often it has changed.
	Failed   []string `json:"failed,omitempty"`
	Switches int      `json:"switches,omitempty"`
	// Outage is set if the last publication in Failed may have failed because of an outage.
	Outage bool `json:"outage,omitempty"`
	// AtFault are the publications in Failed that were the cause themselves. They are rejected once another publication has
	// booted.
	AtFault []Rejection `json:"blamed,omitempty"`
	// Knew is Record.Heard when the current boot began. A later publication may be the operator's answer to its failure.
	Knew string `json:"knew,omitempty"`
}

// Pause keeps a node from repeating a turn that has failed. The pause grows with each failure, even if the record changes
// meanwhile.
type Pause struct {
	sleep.Pacer
	Publication string      `json:"of"` // the publication's ID
	Held        record.Hold `json:"held,omitempty"`
	Why         string      `json:"why"`
}

// Rejection is a node's finding that a publication does not work on it.
type Rejection struct {
	record.NodeRefusal
	Boot bool `json:"boot,omitempty"` // the node could not boot it
	// Local is set if the cause was the machine or its agent. Such a finding lasts only until the boot ends, and is never reported.
	Local bool `json:"local,omitempty"`
}

// WithRejections returns a list with more rejections. It keeps one rejection for each publication.
func WithRejections(all []Rejection, more ...Rejection) []Rejection {
	for _, r := range more {
		all = append(WithoutRejection(all, r.Publication), r)
	}
	return record.Last(all, record.MaxRejected)
}

// WithoutRejection returns a list without the rejection of a publication.
func WithoutRejection(all []Rejection, id string) []Rejection {
	return slices.DeleteFunc(slices.Clone(all), func(r Rejection) bool { return r.Publication == record.Short(id) })
}

// WhyRejected returns the reason for which a list has a publication, or "".
func WhyRejected(all []Rejection, id string) string {
	if at := slices.IndexFunc(all, func(r Rejection) bool { return r.Publication == record.Short(id) }); at >= 0 {
		return all[at].Why
	}
	return ""
}

// Phase returns the trial's phase, or "" if there is no trial.
func (m *Memory) Phase() Phase {
	if m.Trial == nil {
		return ""
	}
	return m.Trial.Phase
}

// Accepted returns the last publication with which the node was healthy.
func (m *Memory) Accepted() assets.Publication {
	if m.Phase() == PhasePassed {
		return m.Trial.Publication
	}
	return m.Kept
}

// WhyRefused returns why the node itself has refused a publication, or "".
func (m *Memory) WhyRefused(id string) string {
	if m.Trial != nil && m.Trial.ID == id && m.Trial.Why != "" {
		return m.Trial.Why
	}
	return WhyRejected(m.Rejected, id)
}

// Refuses reports whether the node itself has refused a publication.
func (m *Memory) Refuses(id string) bool { return m.WhyRefused(id) != "" }

// SetTrial replaces the trial, and keeps the refusal of the previous trial.
func (m *Memory) SetTrial(next *Trial) {
	if t := m.Trial; t != nil && t.Why != "" {
		m.Rejected = WithRejections(m.Rejected, Rejection{NodeRefusal: record.NodeRefusal{Publication: t.Short(), Why: t.Why}})
	}
	m.Trial = next
}
