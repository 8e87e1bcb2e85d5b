package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"

	"rekindle/agent/apply"
	"rekindle/internal/human"
)

// stdout wraps standard output and keeps the first write error for main to report, so that commands need not check each write.
type stdout struct {
	file   *os.File
	closed context.CancelCauseFunc // ends the command when the reader has gone, so that it can remove its temporary files
	err    error
}

func (s *stdout) Write(data []byte) (int, error) {
	n, err := s.file.Write(data)
	s.err = cmp.Or(s.err, err)
	if errors.Is(err, syscall.EPIPE) {
		s.closed(err)
	}
	return n, err
}

// Fd returns the file descriptor, for terminal detection.
func (s *stdout) Fd() uintptr { return s.file.Fd() }

// output is the value of --format, which is also -o and --output.
type output string

// add registers the flag with text, json, yaml and more formats.
func (o *output) add(command *cobra.Command, more ...string) {
	o.offer(command, append([]string{"text", "json", "yaml"}, more...)...)
}

// offer registers the flag, and validates it before the command runs. The first format is the default.
func (o *output) offer(command *cobra.Command, formats ...string) {
	choice := strings.Join(formats[:len(formats)-1], ", ") + " or " + formats[len(formats)-1]
	command.Flags().StringVarP((*string)(o), "format", "o", formats[0], choice)
	command.Flags().SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		return pflag.NormalizedName(cmp.Or(human.When(name == "output", "format"), name))
	})
	_ = command.RegisterFlagCompletionFunc("format", words(formats...)) // the flag exists

	command.PreRunE = func(*cobra.Command, []string) error {
		if !slices.Contains(formats, string(*o)) {
			return exit{exitUsage, fmt.Errorf("--format %q: use %s", *o, choice)}
		}
		return nil
	}
}

// forPrograms reports whether the output is JSON or YAML.
func (o output) forPrograms() bool { return o == "json" || o == "yaml" }

// write writes value as YAML, or else as JSON.
func (o output) write(w io.Writer, value any) error {
	if o != "yaml" {
		return printJSON(w, value)
	}
	text, err := human.YAML(value)
	if err == nil {
		_, err = w.Write(text)
	}
	return err
}

// writeUnescaped is like write, but JSON has <, > and & as they are, for URLs and policies.
func (o output) writeUnescaped(w io.Writer, value any) error {
	if o == "yaml" {
		return o.write(w, value)
	}
	encoder := json.NewEncoder(w)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false)
	return encoder.Encode(value)
}

// writeItem writes one value of a list that may be too long for memory: a line of JSON, or a document of YAML.
func (o output) writeItem(w io.Writer, value any) error {
	if o != "yaml" {
		return json.NewEncoder(w).Encode(value)
	}
	fmt.Fprintln(w, "---")
	return o.write(w, value)
}

// verdictColors are the colours of exit codes.
var verdictColors = map[int]string{0: human.Green, exitFailed: human.Red, exitUsage: human.Red, exitNotYet: human.Yellow}

// print writes value for programs, or calls text for people. It returns an exit error if exitCode is not 0.
func (o output) print(w io.Writer, value any, text func(), exitCode int) error {
	if !o.forPrograms() {
		text()
	} else if err := o.write(w, value); err != nil {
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

// printTable prints a table whose first row is the header.
func printTable(w io.Writer, rows [][]string) {
	for _, line := range tableLines(rows) {
		fmt.Fprintln(w, line)
	}
}

func tableLines(rows [][]string) []string {
	for _, row := range rows {
		for i, cell := range row {
			row[i] = cmp.Or(cell, "-")
		}
	}
	return human.Align(rows)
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
