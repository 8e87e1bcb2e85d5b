package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"rekindle/agent/apply"
	"rekindle/internal/human"
)

// stdout wraps standard output and keeps the first write error for main to report, so that commands need not check each write.
type stdout struct {
	file *os.File
	err  error
}

func (s *stdout) Write(data []byte) (int, error) {
	n, err := s.file.Write(data)
	s.err = cmp.Or(s.err, err)
	return n, err
}

// Fd returns the file descriptor, for terminal detection.
func (s *stdout) Fd() uintptr { return s.file.Fd() }

// output is the value of --format: text or json.
type output string

// add registers the flag on command and validates it before the command runs.
func (o *output) add(command *cobra.Command) {
	command.Flags().StringVar((*string)(o), "format", "text", "text or json")
	command.PreRunE = func(*cobra.Command, []string) error {
		if *o != "text" && *o != "json" {
			return exit{exitUsage, fmt.Errorf("--format %q: use text or json", *o)}
		}
		return nil
	}
}

// print writes value as JSON, or calls text for human-readable output. It returns an exit error if exitCode is not 0.
func (o output) print(w io.Writer, value any, text func(), exitCode int) error {
	if o != "json" {
		text()
	} else if err := printJSON(w, value); err != nil {
		return err
	}
	if exitCode == 0 {
		return nil
	}
	return exit{code: exitCode}
}

func printJSON(w io.Writer, value any) error {
	encoder := json.NewEncoder(w)
	encoder.SetIndent("", "  ")
	return encoder.Encode(value)
}

// printUnescapedJSON is like printJSON, but leaves <, > and & as they are, for URLs and policies.
func printUnescapedJSON(w io.Writer, value any) error {
	encoder := json.NewEncoder(w)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false)
	return encoder.Encode(value)
}

// printTable prints a table whose first row is the header.
func printTable(w io.Writer, rows [][]string) {
	for _, row := range rows {
		for i, cell := range row {
			row[i] = cmp.Or(cell, "-")
		}
	}
	for _, line := range human.Align(rows) {
		fmt.Fprintln(w, line)
	}
}

// terminal reports whether w is a terminal, and its width in columns.
func terminal(w io.Writer) (bool, int) {
	file, ok := w.(interface{ Fd() uintptr })
	if !ok || !term.IsTerminal(int(file.Fd())) {
		return false, 100
	}
	if width, _, err := term.GetSize(int(file.Fd())); err == nil && width > 0 {
		return true, width
	}
	return true, 80
}

// printChanges prints one line per change, or the given text if there are no changes.
func printChanges(w io.Writer, changes []apply.Change, none string) {
	for _, change := range changes {
		fmt.Fprintln(w, change)
	}
	if len(changes) == 0 {
		fmt.Fprintln(w, none)
	}
}

func writeJSON(path string, value any) error {
	data, err := json.MarshalIndent(value, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(path, append(data, '\n'), 0o644)
}
