package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// manPagesCommand writes the pages of the packages. rekindle(8) itself is written by hand.
func manPagesCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "man-pages DIR",
		Short: "write a man page for each command",
		Args:  cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			return writeManPages(args[0], root(io.Discard, io.Discard))
		},
	}
}

func writeManPages(dir string, parent *cobra.Command) error {
	for _, c := range parent.Commands() {
		if !c.IsAvailableCommand() {
			continue
		}
		if err := os.WriteFile(filepath.Join(dir, pageName(c)+".8"), []byte(manPage(c)), 0o644); err != nil {
			return err
		}
		if err := writeManPages(dir, c); err != nil {
			return err
		}
	}
	return nil
}

func pageName(c *cobra.Command) string { return strings.ReplaceAll(c.CommandPath(), " ", "-") }

func manPage(c *cobra.Command) string {
	var page strings.Builder
	fmt.Fprintf(&page, ".TH %s 8 \"\" \"rekindle\" \"System administration\"\n.nh\n.ad l\n", roff(strings.ToUpper(pageName(c))))
	fmt.Fprintf(&page, ".SH NAME\n%s \\- %s\n", roff(pageName(c)), roff(c.Short))
	fmt.Fprintf(&page, ".SH SYNOPSIS\n%s\n", roff(c.Parent().CommandPath()+" "+c.Use))

	if c.Long != "" {
		page.WriteString(".SH DESCRIPTION\n")
		for paragraph := range strings.SplitSeq(c.Long, "\n\n") {
			if strings.HasPrefix(paragraph, "  ") {
				fmt.Fprintf(&page, ".PP\n.nf\n%s\n.fi\n", roff(paragraph))
			} else {
				fmt.Fprintf(&page, ".PP\n%s\n", roff(paragraph))
			}
		}
	}

	if c.HasAvailableLocalFlags() {
		page.WriteString(".SH OPTIONS\n")
		c.LocalFlags().VisitAll(func(f *pflag.Flag) { page.WriteString(manOption(f)) })
	}
	if c.Example != "" {
		fmt.Fprintf(&page, ".SH EXAMPLES\n.nf\n%s\n.fi\n", roff(c.Example))
	}

	related := []string{pageName(c.Parent()) + "(8)"}
	for _, below := range c.Commands() {
		related = append(related, pageName(below)+"(8)")
	}
	fmt.Fprintf(&page, ".SH SEE ALSO\n%s\n.PP\nThe manual is in /usr/share/doc/rekindle.\n", roff(strings.Join(related, ", ")))
	return page.String()
}

func manOption(f *pflag.Flag) string {
	if f.Hidden {
		return ""
	}
	value, usage := pflag.UnquoteUsage(f)
	form := strings.TrimSpace("--" + f.Name + " " + value)
	if f.Shorthand != "" {
		form = "-" + f.Shorthand + ", " + form
	}
	return ".TP\n\\fB" + roff(form) + "\\fR\n" + roff(usage) + "\n"
}

var roffEscapes = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "\n.", "\n\\&.")

// roff makes text literal.
func roff(text string) string { return roffEscapes.Replace("\n" + text)[1:] }
