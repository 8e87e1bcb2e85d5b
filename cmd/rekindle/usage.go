package main

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"rekindle/internal/human"
)

// requiredFlag is the annotation that names a flag without which a command never runs.
const requiredFlag = "required"

// incomplete is the error of a running command that finds an argument or a flag missing. strict adds an example, and exitUsage.
type incomplete string

func (e incomplete) Error() string { return string(e) }

// strict makes a command and its subcommands answer missing or surplus arguments with an example and exitUsage. Cobra's own error
// would exit with 1.
func strict(command *cobra.Command) *cobra.Command {
	check := command.Args
	command.Args = func(c *cobra.Command, args []string) error {
		if err := checkArguments(c, check, args); err != nil {
			return withExample(c, withSuggestion(c, args, err))
		}
		if flag := c.Flag(c.Annotations[requiredFlag]); flag != nil && flag.Value.String() == "" {
			return withExample(c, withUsage(c, "missing --"+flag.Name))
		}
		return nil
	}

	if command.RunE == nil { // it only groups subcommands
		command.RunE = func(c *cobra.Command, _ []string) error { return c.Help() }
	}
	command.RunE = explainIncomplete(command.RunE)
	if command.PreRunE != nil {
		command.PreRunE = explainIncomplete(command.PreRunE)
	}

	for _, below := range command.Commands() {
		strict(below)
	}
	return command
}

func explainIncomplete(run func(*cobra.Command, []string) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		err := run(c, args)
		if _, ok := errors.AsType[incomplete](err); ok {
			return withExample(c, err)
		}
		return err
	}
}

// checkArguments runs a command's check, and names the arguments where Cobra only counts them. A nil check accepts no arguments.
func checkArguments(c *cobra.Command, check cobra.PositionalArgs, args []string) error {
	switch {
	case check == nil && c.HasSubCommands():
		return cobra.NoArgs(c, args) // "unknown command"
	case check == nil:
		check = cobra.ExactArgs(0)
	}
	err := check(c, args)
	if err == nil || !cobraCount.MatchString(err.Error()) {
		return err
	}

	for i, arg := range slices.Backward(args) {
		if check(c, args[:i]) == nil {
			return withUsage(c, fmt.Sprintf("unexpected argument %q", arg))
		}
	}
	return withUsage(c, "missing "+strings.Join(missingArguments(c, args), " and "))
}

var (
	cobraCount     = regexp.MustCompile(`^(accepts|requires) .* arg\(s\)`)
	flagOrOptional = regexp.MustCompile(` --\S+ \S+| \[\S+|\.\.\.`)
)

// missingArguments returns the names in the usage line that args leaves open. It recognises a store by its form, at any position.
func missingArguments(c *cobra.Command, args []string) (missing []string) {
	names := strings.Fields(flagOrOptional.ReplaceAllString(c.Use, ""))[1:]
	others, hasStore := len(args), false
	if takesStore(c) {
		hasStore = c.Flag("store").Changed || os.Getenv(storeVariable) != ""
		if slices.ContainsFunc(args, isStore) && c.Annotations[ownSource] == "" {
			others, hasStore = others-1, true
		}
	}

	for _, name := range names {
		switch {
		case name == "STORE" && hasStore:
		case name != "STORE" && others > 0:
			others--
		default:
			missing = append(missing, name)
		}
	}
	return missing
}

// takesStore reports whether a command needs a STORE, which may also come from --store or storeVariable.
func takesStore(c *cobra.Command) bool {
	return strings.Contains(c.Use, " STORE") && c.Flag("store") != nil
}

// withUsage adds the command's usage line to a mistake.
func withUsage(c *cobra.Command, mistake string) error {
	store := human.When(takesStore(c), ", with STORE as s3://BUCKET/PREFIX, as the cluster's directory, or in $"+storeVariable)
	return fmt.Errorf("%s: write `%s %s`%s", mistake, c.Parent().CommandPath(), c.Use, store)
}

// withExample reports a bad command line together with the command's first example.
func withExample(c *cobra.Command, err error) error {
	for line := range strings.Lines(c.Example) {
		example, _, _ := strings.Cut(line, " #")
		if strings.Contains(example, c.CommandPath()) {
			return exit{exitUsage, fmt.Errorf("%w\nexample: %s\nsee `%s --help`", err, strings.TrimSpace(example), c.CommandPath())}
		}
	}
	return usageError(c, err)
}

// usageError reports a bad command line.
func usageError(c *cobra.Command, err error) error {
	return exit{exitUsage, fmt.Errorf("%w; see `%s --help`", err, c.CommandPath())}
}

// tasks says which command does what people type in place of a command.
var tasks = map[string]string{
	"apply":    "`rekindle publish` brings a directory to the cluster",
	"sleep":    "the Terraform module scales a cluster to zero: see docs/guides/sleep.md",
	"wake":     "the Terraform module wakes a cluster: see docs/guides/sleep.md",
	"upgrade":  "change the version in cluster.yaml, and run `rekindle publish`: see docs/guides/upgrade-kubernetes.md",
	"backup":   "`rekindle etcd snapshot` takes a backup, and `rekindle etcd list` lists the backups",
	"restore":  "masters restore etcd by themselves; `rekindle undelete` brings an object back, and `rekindle etcd rollback` rolls all data back",
	"rollback": "`rekindle rollout undo` undoes a publication, and `rekindle etcd rollback` rolls all data back",
	"undo":     "`rekindle rollout undo` undoes a publication",
	"validate": "`rekindle check` validates a directory, and `rekindle status` shows the running cluster",
}

// withSuggestion adds the commands that do a task, or the subcommands that a misspelt one is close to.
func withSuggestion(c *cobra.Command, args []string, err error) error {
	if len(args) == 0 {
		return err
	}
	if advice := tasks[args[0]]; advice != "" && !c.HasParent() {
		return fmt.Errorf("%w: %s", err, advice)
	}
	c.SuggestionsMinimumDistance = 2
	if near := c.SuggestionsFor(args[0]); len(near) > 0 {
		return fmt.Errorf("%w (did you mean %s?)", err, strings.Join(near, " or "))
	}
	return err
}
