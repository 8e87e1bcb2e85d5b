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
		Long: `Shows which files each publication changed, and whether it was stable. The JSON is a list of publications, which also
have:

  changed     the paths that differ from the publication before; null if there is none to compare with
  repeats     the publication that an undo or a retry repeated
  missing     true if the store no longer has its manifest
  wasStable   true if it has been stable for all nodes; this is known only for recent publications
  stable      the roles for which it is stable now
  refusals    as in "rekindle rollout status"`,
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
	rows := [][]string{{"SERIAL", "ID", "PUBLISHED", "WAS STABLE", "STABLE FOR", "REFUSED FOR", "CHANGES"}}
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
	printTable(w, rows)
}
