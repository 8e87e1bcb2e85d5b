package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"rekindle/internal/human"
	"rekindle/operator/rollout/admin"
)

func rolloutHistoryCommand(flags *rolloutFlags) *cobra.Command {
	var limit int
	var format output
	command := &cobra.Command{
		Use:   "history STORE",
		Short: "list the publications, newest first",
		Long: `Shows who published each publication, from which commit and with which message, which files it changed, and whether it was
stable. docs/reference/cluster-status.md has the fields of the JSON.`,
		Example: `  rekindle rollout history s3://my-bucket/prod --limit 5`,
	}
	flags.run = func(c *cobra.Command, _ []string) error {
		if limit < 1 {
			return usageError(c, errors.New("--limit must be at least 1"))
		}
		state, err := flags.read(c.Context())
		if err != nil {
			return err
		}

		history, err := state.History(c.Context(), limit)
		if err != nil {
			return err
		}
		return format.print(c.OutOrStdout(), history, func() { printHistory(c.OutOrStdout(), history) }, 0)
	}
	command.Flags().IntVar(&limit, "limit", 20, "how many publications to list")
	format.add(command)
	return command
}

func printHistory(w io.Writer, history []admin.Past) {
	rows := [][]string{{"SERIAL", "ID", "PUBLISHED", "WAS STABLE", "STABLE ON ROLES", "REFUSED ON ROLES", "CHANGES"}}
	for _, p := range history {
		var refused []string
		for _, r := range p.Refusals {
			refused = append(refused, cmp.Or(human.When(r.All, "all roles"), r.Role))
		}

		changes := human.OneLine(firstFew(p.Changed))
		switch {
		case p.Missing:
			changes = "its manifest is gone"
		case p.Repeats.Serial > 0:
			changes = fmt.Sprint("repeats ", p.Repeats.Serial)
		case p.Repeats.ID != "":
			changes = "repeats " + p.Repeats.Short()
		}
		rows = append(rows, []string{human.When(p.Serial > 0, fmt.Sprint(p.Serial)), p.Short(), human.When(!p.Time.IsZero(), human.Time(p.Time)),
			human.When(p.WasStable, "yes"), human.List(p.Stable...), human.List(refused...), changes})
	}

	for i, line := range tableLines(rows) {
		fmt.Fprintln(w, line)
		if i > 0 && describeOrigin(history[i-1]) != "" {
			fmt.Fprintln(w, "        "+describeOrigin(history[i-1]))
		}
	}
}

func describeOrigin(p admin.Past) string {
	bundle := "in a bundle made at " + human.Time(p.Made) + human.When(p.Author != "", " by "+p.Author)
	who := human.List(human.When(p.Publisher != "", "by "+p.Publisher), human.When(!p.Made.IsZero(), bundle), human.When(p.Commit != "", "commit "+p.Commit))
	return human.Join(": ", who, p.Message)
}
