package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/internal/human"
	"rekindle/operator/directory"
	"rekindle/operator/directory/check"
	"rekindle/operator/directory/offline"
)

type checkFlags struct {
	role, roles, node string
	arches            []string
	userDataFlags
	facts      facts.Facts
	noPrograms bool
	format     output
	results    []checkResult
}

// checkResult is the verdict on one argument, for programs.
type checkResult struct {
	Name     string        `json:"name"`
	OK       bool          `json:"ok"`
	Findings []check.Entry `json:"findings"`
}

func checkCommand() *cobra.Command {
	var flags checkFlags
	command := &cobra.Command{
		Use:   "check DIR|FILE...",
		Short: "validate a cluster's directory or user-data offline, with line numbers",
		Long: `Reports all mistakes at once, each with file, line, column and remedy. For a directory, it checks the configuration,
every role, the add-ons, and the programs and images. Exits with 2 if there is an error; warnings do not count. "-"
reads standard input.`,
		Example: `  rekindle check prod
  rekindle check user-data.yaml
  rekindle check cluster.yaml --roles prod/roles --role minion`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if err := flags.run(c, args); err != nil {
				return exit{exitUsage, err}
			}
			return nil
		},
	}
	set := command.Flags()
	set.StringVar(&flags.role, "role", "", "role to render (default: the one in the file, otherwise all)")
	set.StringVar(&flags.roles, "roles", "", "for a FILE: overlay directory, laid out like roles/ in the store (default: roles/ beside a cluster.yaml)")
	set.StringVar(&flags.node, "facts", "", "`file` with the output of \"rekindle facts\" on the node to render for (default: an example node)")
	set.StringArrayVar(&flags.configs, "config", nil, "for a DIR: file that overrides cluster.yaml, such as user-data; repeatable")
	set.StringSliceVar(&flags.arches, "arch", nil, "for a DIR: architectures of the nodes (default: those that it has a kubelet for)")
	set.BoolVar(&flags.noPrograms, "no-programs", false, "for a DIR: do not look for programs and images, as in a pull request")
	flags.addGroups(set)
	flags.format.add(command)
	return command
}

func (f *checkFlags) run(c *cobra.Command, names []string) error {
	f.facts = offline.Example()
	if f.node != "" {
		if err := readJSON(f.node, &f.facts); err != nil {
			return err
		}
	}
	if err := checkArches(f.arches); err != nil {
		return err
	}

	bad := 0
	for _, name := range names {
		ok, err := f.checkOne(c, name)
		if err != nil {
			return err
		}
		if !ok {
			bad++
		}
	}
	if f.format.forPrograms() {
		if err := f.format.write(c.OutOrStdout(), f.results); err != nil {
			return err
		}
	}
	switch {
	case bad > 0 && len(names) == 1 && isDirectory(names[0]):
		return errors.New("the directory has errors")
	case bad > 0:
		return fmt.Errorf("%d of %d files are bad", bad, len(names))
	}
	return nil
}

func (f *checkFlags) checkOne(c *cobra.Command, name string) (ok bool, err error) {
	stdout := c.OutOrStdout()
	if f.format.forPrograms() {
		stdout = io.Discard
	}
	if isDirectory(name) {
		return f.checkDirectory(c.Context(), c.InOrStdin(), stdout, name)
	}

	roles := f.roles
	if beside := filepath.Join(filepath.Dir(name), directory.RolesDir); roles == "" && filepath.Base(name) == directory.ClusterFile && isDirectory(beside) {
		roles = beside
	}
	overlay, err := directoryOf("--roles", roles)
	if err != nil {
		return false, err
	}
	return f.checkFile(c.InOrStdin(), stdout, name, overlay)
}

func (f *checkFlags) checkFile(stdin io.Reader, stdout io.Writer, name string, overlay fs.FS) (ok bool, err error) {
	data, err := readInput(stdin, name)
	if err != nil {
		return false, err
	}
	problems, findings := offline.Check(name, data, f.role, overlay, f.facts)
	defer func() {
		f.results = append(f.results, checkResult{Name: name, OK: ok, Findings: entriesOfFile(name, problems, findings)})
	}()
	if err := problems.Print(stdout, true); err != nil {
		return false, err
	}
	printWarnings(stdout, name, findings)
	ok = problems.Err() == nil
	for _, finding := range findings {
		for _, err := range finding.Errs {
			fmt.Fprintf(stdout, "%s: role %s: %v\n", name, finding.Role, err)
			ok = false
		}
	}
	if !ok {
		return false, nil
	}
	if layers, _, _ := config.Read(name, data); len(layers) == 0 {
		fmt.Fprintf(stdout, "%s: warning: nothing in it is configuration for rekindle\n", name)
	}
	fmt.Fprintf(stdout, "%s: %s\n", name, human.Paint(stdout, human.Green, "ok"))
	return true, nil
}

func entriesOfFile(name string, problems config.Problems, findings []offline.Finding) []check.Entry {
	all := []check.Entry{}
	for _, p := range problems {
		all = append(all, check.EntryOf(p, ""))
	}

	for _, finding := range findings {
		for _, text := range finding.Warnings {
			all = append(all, check.EntryOf(config.Problem{File: name, Message: text, Warning: true}, "role "+finding.Role))
		}
		for _, err := range finding.Errs {
			all = append(all, check.EntryOf(config.Problem{File: name, Message: err.Error()}, "role "+finding.Role))
		}
	}
	return all
}

// printWarnings prints each warning once, with the roles it applies to.
func printWarnings(stdout io.Writer, name string, findings []offline.Finding) {
	var texts []string
	about := map[string][]string{}
	for _, finding := range findings {
		for _, text := range finding.Warnings {
			if about[text] == nil {
				texts = append(texts, text)
			}
			about[text] = append(about[text], finding.Role)
		}
	}
	for _, text := range texts {
		fmt.Fprintf(stdout, "%s: role %s: warning: %s\n", name, strings.Join(about[text], ", "), text)
	}
}
