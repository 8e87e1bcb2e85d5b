package main

import (
	"io"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"rekindle/internal/released"
)

// The verbs and flags of every release still exist. That includes the hidden verbs, because units
// on existing disks run them.
func TestReleasedVerbsAndFlags(t *testing.T) {
	var verbs, flags []string
	var walk func(name string, verb *cobra.Command)
	walk = func(name string, verb *cobra.Command) {
		add := func(flag *pflag.Flag) {
			value := " VALUE"
			if flag.NoOptDefVal != "" {
				value = ""
			}
			flags = append(flags, name+" --"+flag.Name+value)
			if flag.Shorthand != "" {
				flags = append(flags, name+" -"+flag.Shorthand+value)
			}
		}

		verbs = append(verbs, name)
		verb.LocalFlags().VisitAll(add)
		verb.InheritedFlags().VisitAll(add)
		for _, below := range verb.Commands() {
			for _, alias := range append([]string{below.Name()}, below.Aliases...) {
				walk(name+" "+alias, below)
			}
		}
	}
	walk("rekindle", withHidden(root(io.Discard, io.Discard)))

	released.Check(t, "verb", verbs)
	released.Check(t, "flag", flags)
}
