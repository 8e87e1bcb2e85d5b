//go:build linux

package main

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"rekindle/internal/doctest"
)

func TestReference(t *testing.T) {
	t.Setenv("TMPDIR", "/tmp") // a flag's default
	command := root(io.Discard, io.Discard)
	shared := sharedFlags(tree(command), 7)

	var index, sections strings.Builder
	for _, group := range append(command.Groups(), &cobra.Group{Title: "Other commands:"}) {
		table := doctest.Table{{"command", "what it does"}}
		for _, c := range command.Commands() {
			if c.GroupID == group.ID {
				table.Add(commandLink(c), c.Short)
				writeCommand(&sections, c, shared, nil)
			}
		}
		fmt.Fprintf(&index, "%s\n\n%s\n", group.Title, &table)
	}

	text := fmt.Sprintf("%s## Shared flags\n\nEvery command takes these flags:\n\n%sA command takes these if its section names them:\n\n%s%s",
		&index, flagTable(flagsOf(command)), flagTable(shared), &sections)
	doctest.Generated(t, "reference/commands.md", "cmd/rekindle", text, *update)
}

// writeCommand writes the sections of a command and its subcommands. It only names the flags that are explained further up.
func writeCommand(w io.Writer, c *cobra.Command, shared, ofParent []flagRow) {
	fmt.Fprintf(w, "## %s\n\n%s.\n\n", c.CommandPath(), strings.ToUpper(c.Short[:1])+c.Short[1:])
	if !onlyGroups(c) {
		fmt.Fprintf(w, "```text\n%s %s\n```\n\n", c.Parent().CommandPath(), c.Use)
	}
	for paragraph := range strings.SplitSeq(c.Long, "\n\n") {
		if strings.HasPrefix(paragraph, "  ") {
			fmt.Fprint(w, fenced("text", paragraph))
		} else if paragraph != "" {
			fmt.Fprintf(w, "%s\n\n", doctest.Markdown(paragraph))
		}
	}
	if c.Example != "" {
		fmt.Fprint(w, fenced("sh", c.Example))
	}

	flags := flagsOf(c)
	fmt.Fprint(w, flagTable(without(without(flags, shared), ofParent)))
	nameFlags(w, "Flags of "+commandLink(c.Parent()), flags, ofParent)
	nameFlags(w, "[Shared flags](#shared-flags)", flags, shared)
	if !c.HasSubCommands() {
		return
	}

	table := doctest.Table{{"command", "what it does"}}
	for _, below := range c.Commands() {
		table.Add(commandLink(below), below.Short)
	}
	fmt.Fprintln(w, &table)
	common := without(sharedFlags(c.Commands(), 4), shared)
	if len(common) > 0 {
		fmt.Fprint(w, "Several of them take these flags:\n\n", flagTable(common))
	}
	for _, below := range c.Commands() {
		writeCommand(w, below, shared, common)
	}
}

func commandLink(c *cobra.Command) string {
	return fmt.Sprintf("[%s](#%s)", strings.TrimPrefix(c.CommandPath(), "rekindle "), strings.ReplaceAll(c.CommandPath(), " ", "-"))
}

func fenced(language, indented string) string {
	return "```" + language + strings.ReplaceAll("\n"+indented, "\n  ", "\n") + "\n```\n\n"
}

type flagRow struct{ name, form, meaning string }

// valueNames replaces the Go types that pflag prints.
var valueNames = strings.NewReplacer("stringArray", "VALUE", "stringToString", "KEY=VALUE,...", "strings", "VALUE,...", "string", "VALUE",
	"uint", "N", "int", "N", "|REVISION", "", "text|json", "VALUE")

func flagsOf(c *cobra.Command) (rows []flagRow) {
	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		value, meaning := pflag.UnquoteUsage(f)
		form := "`--" + strings.TrimSpace(f.Name+" "+strings.ToUpper(valueNames.Replace(value))) + "`"
		if f.Shorthand != "" {
			form += ", `-" + f.Shorthand + "`"
		}

		// The page's introduction says where the store comes from.
		meaning = regexp.MustCompile(`^with (--|a )store: `).ReplaceAllString(meaning, "")
		if strings.Contains(meaning, storeVariable) {
			meaning = "the store, if it is not an argument"
		}
		if value == "stringArray" && !strings.Contains(meaning, "repeat") {
			meaning += "; repeatable"
		}
		if !slices.Contains([]string{"", "false", "[]"}, f.DefValue) {
			meaning += " (default: `" + strings.Trim(f.DefValue, "[]") + "`)"
		}
		rows = append(rows, flagRow{f.Name, form, doctest.Markdown(meaning)})
	})
	return rows
}

// sharedFlags returns the flags that mean the same in at least so many of the commands.
func sharedFlags(commands []*cobra.Command, atLeast int) (shared []flagRow) {
	count := map[flagRow]int{}
	for _, c := range commands {
		for _, row := range flagsOf(c) {
			count[row]++
			if count[row] == atLeast {
				shared = append(shared, row)
			}
		}
	}
	slices.SortFunc(shared, func(a, b flagRow) int { return strings.Compare(a.name, b.name) })
	return shared
}

func without(rows, others []flagRow) []flagRow {
	return slices.DeleteFunc(slices.Clone(rows), func(row flagRow) bool { return slices.Contains(others, row) })
}

func flagTable(rows []flagRow) string {
	if len(rows) == 0 {
		return ""
	}
	table := doctest.Table{{"flag", "meaning"}}
	for _, row := range rows {
		table.Add(row.form, row.meaning)
	}
	return table.String() + "\n"
}

func nameFlags(w io.Writer, title string, rows, among []flagRow) {
	var names []string
	for _, row := range rows {
		if slices.Contains(among, row) {
			names = append(names, "--"+row.name)
		}
	}
	if len(names) > 0 {
		fmt.Fprintf(w, "%s: %s.\n\n", title, doctest.CodeList(names))
	}
}
