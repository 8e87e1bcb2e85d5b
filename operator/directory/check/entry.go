package check

import (
	"rekindle/agent/config"
	"rekindle/internal/human"
)

// Entry is a finding as JSON has it.
type Entry struct {
	Severity string `json:"severity"` // error or warning
	File     string `json:"file"`
	Line     int    `json:"line,omitempty"`
	Column   int    `json:"column,omitempty"`
	Setting  string `json:"setting,omitempty"`
	Message  string `json:"message"`
	Remedy   string `json:"remedy,omitempty"`
	Nodes    string `json:"nodes,omitempty"` // those that it concerns, unless all do
}

// EntryOf describes a problem of some nodes.
func EntryOf(p config.Problem, nodes string) Entry {
	severity := "error"
	if p.Warning {
		severity = "warning"
	}
	return Entry{Severity: severity, File: p.File, Line: p.Line, Column: p.Column, Setting: p.Path, Message: p.Message, Remedy: p.Remedy, Nodes: nodes}
}

func (e Entry) String() string {
	p := config.Problem{File: e.File, Line: e.Line, Column: e.Column, Path: e.Setting, Message: e.Message, Remedy: e.Remedy, Warning: e.Severity == "warning"}
	return human.OneLine(p.String()) + human.When(e.Nodes != "", " ["+e.Nodes+"]")
}

// Entries returns the findings. The list is not nil.
func (r Report) Entries() []Entry {
	all := []Entry{}
	for _, f := range r.Findings {
		all = append(all, EntryOf(f.Problem, r.Nodes(f)))
	}
	return all
}
