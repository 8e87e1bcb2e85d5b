package main

import (
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/spf13/cobra"

	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/agent/offline"
)

func checkCommand() *cobra.Command {
	var role, overlay, node string
	command := &cobra.Command{
		Use:   "check FILE...",
		Short: "validate user-data and roles offline, with line numbers",
		Long: `Reports all mistakes at once, each with file, line, column and remedy; then renders the roles and decodes
every Kubernetes object and unit file strictly. Exits with 2 when a file is bad. "-" reads standard input.`,
		Example: `  rekindle check user-data.yaml
  rekindle check cluster.yaml --roles ./assets/roles --role minion`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			observed := offline.Example()
			if node != "" {
				if err := readJSON(node, &observed); err != nil {
					return exit{exitUsage, err}
				}
			}
			bad := 0
			for _, name := range args {
				ok, err := checkFile(c.InOrStdin(), c.OutOrStdout(), name, role, directory(overlay), observed)
				if err != nil {
					return exit{exitUsage, err}
				}
				if !ok {
					bad++
				}
			}
			if bad > 0 {
				return exit{exitUsage, fmt.Errorf("%d of %d files are bad", bad, len(args))}
			}
			return nil
		},
	}
	flags := command.Flags()
	flags.StringVar(&role, "role", "", "role to render (default: the one in the file, otherwise all)")
	flags.StringVar(&overlay, "roles", "", "overlay directory, laid out like roles/ in the store")
	flags.StringVar(&node, "facts", "", "`file` with the output of \"rekindle facts\" on the node to render for (default: an example node)")
	return command
}

func checkFile(stdin io.Reader, stdout io.Writer, name, role string, overlay fs.FS, observed facts.Facts) (ok bool, err error) {
	data, err := readInput(stdin, name)
	if err != nil {
		return false, err
	}
	problems, findings := offline.Check(name, data, role, overlay, observed)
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
	fmt.Fprintf(stdout, "%s: ok\n", name)
	return true, nil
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
