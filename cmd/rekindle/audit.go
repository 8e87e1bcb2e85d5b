package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"rekindle/agent/store"
	"rekindle/internal/human"
	"rekindle/operator/etcd/access"
	"rekindle/operator/history/audit"
	"rekindle/operator/history/objects"
)

type auditFlags struct {
	at           access.Remote
	since, until timeFlag
	filter       audit.Filter
	gapsOnly     bool
	format       output
}

// timeFlag is a momentFlag that takes no revision.
type timeFlag struct{ momentFlag }

func (t *timeFlag) Type() string { return "TIME" }

func (t *timeFlag) Set(text string) error {
	if t.momentFlag.Set(text) != nil || t.Time.IsZero() {
		return errors.New("give a time that has passed, such as '10m ago', 14:03, yesterday or '2027-01-31 14:03'")
	}
	return nil
}

func auditCommand(shared *globalFlags) *cobra.Command {
	var f auditFlags
	command := &cobra.Command{
		Use:   "audit [TYPE[/NAME]]",
		Short: "find who did what in the audit log, from the store alone",
		Long: `Lists the API servers' records, the oldest first, and names the times of which some may be missing. See docs/guides/audit.md.

The gaps go to standard error. As JSON, it prints the API servers' own lines.`,
		Example: `  rekindle audit --verb delete --since '2h ago' --store s3://my-bucket/prod
  rekindle audit secret/db -n shop
  rekindle audit --user alice --format json`,
		Args: selectorArgs,
		RunE: func(c *cobra.Command, args []string) error {
			span, err := f.parse(args)
			if err != nil {
				return usageError(c, err)
			}
			opened, err := openAccess(c.Context(), shared.options(c.ErrOrStderr()), f.at, "main")
			if err != nil {
				return err
			}

			err = f.run(c.Context(), opened, span, c.OutOrStdout(), c.ErrOrStderr())
			if errors.Is(err, store.ErrDenied) {
				return fmt.Errorf("%w; allow s3:ListBucket, and s3:GetObject on audit/*", err)
			}
			return err
		},
	}
	set := command.Flags()
	storeFlags(set, &f.at)
	set.Var(&f.since, "since", "only records after this (default: an hour before --until)")
	set.Var(&f.until, "until", "only records up to this")
	set.StringVar(&f.filter.User, "user", "", "only users whose name has this in it, in upper or lower case; impersonated users count")
	set.StringSliceVar(&f.filter.Verbs, "verb", nil, "only these API requests, such as create,patch; delete includes deletecollection")
	set.StringVarP(&f.filter.Object.Namespace, "namespace", "n", "", "only objects in this namespace")
	set.BoolVar(&f.gapsOnly, "gaps", false, "read no records: only name the gaps, and exit with 3 if there are any")
	f.format.add(command)
	return command
}

// parse completes the filter, and returns the time to search.
func (f *auditFlags) parse(args []string) (span audit.Span, err error) {
	for i, verb := range f.filter.Verbs {
		f.filter.Verbs[i] = strings.ToLower(strings.TrimSpace(verb))
		if !slices.Contains(audit.Verbs, f.filter.Verbs[i]) {
			return span, fmt.Errorf("--verb %s: the verbs are %s", verb, strings.Join(audit.Verbs, ", "))
		}
	}

	span.To = cmp.Or(f.until.Time, time.Now())
	span.From = cmp.Or(f.since.Time, span.To.Add(-time.Hour))
	if span.From.After(span.To) {
		return span, fmt.Errorf("--since is after %s, where the list ends", audit.Stamp(span.To))
	}
	f.filter.Object, err = objects.ParseArgs(args, f.filter.Object.Namespace)
	return span, err
}

func (f *auditFlags) run(ctx context.Context, from *access.Access, span audit.Span, stdout, stderr io.Writer) error {
	now := time.Now()
	t, err := audit.List(ctx, from.Store, span)
	if err != nil {
		return err
	}
	if exists, err := audit.Exists(ctx, from.Store); !exists && t.Empty() {
		return cmp.Or(err, fmt.Errorf("%s has no audit log: check its name, or publish `audit: {upload: true}`", from.Place))
	}

	const unchecked = "warning: cannot check whether objects were replaced or deleted:"
	if errors.Is(t.Unchecked, store.ErrDenied) {
		fmt.Fprintln(stderr, unchecked, "allow s3:ListBucketVersions, and s3:GetObjectVersion on audit/*")
	} else if t.Unchecked != nil {
		fmt.Fprintln(stderr, unchecked, t.Unchecked)
	}
	silent, err := t.Silent(ctx, now)
	if err != nil {
		fmt.Fprintln(stderr, "warning: cannot check whether every master uploads:", err)
	}

	gaps, records := append(t.Gaps(now), silent...), ""
	if !f.gapsOnly {
		count := 0
		t.KeepLines = f.format.forPrograms()
		unread, err := t.Search(ctx, f.filter.Matches, func(r audit.Record) error {
			count++
			return f.print(stdout, count == 1, r)
		})
		if err != nil {
			return err
		}
		if kind := f.filter.Object.Type; count == 0 && kind != "" && objects.BuiltIn(kind) == "" {
			fmt.Fprintf(stderr, "warning: %q is no built-in type: check its spelling, and give a custom resource's plural\n", kind)
		}
		gaps, records = append(gaps, unread...), human.Count(count, "record", "records")+" and "
	}

	for _, gap := range gaps {
		fmt.Fprintln(stderr, "gap:", gap)
	}
	fmt.Fprintf(stderr, "%s%s between %s and %s\n", records, human.Count(len(gaps), "gap", "gaps"), audit.Stamp(span.From), audit.Stamp(span.To))
	if f.gapsOnly && len(gaps) > 0 {
		return exit{code: exitNotYet}
	}
	return nil
}

// print writes one line. The columns have fixed widths, because a list can be too long for memory.
func (f *auditFlags) print(w io.Writer, first bool, r audit.Record) error {
	if f.format == "yaml" {
		return f.format.writeItem(w, json.RawMessage(r.Line))
	}
	if f.format == "json" {
		_, err := w.Write(append(r.Line, '\n'))
		return err
	}

	const row = "%-19s  %-6s  %4v  %-48s  %s\n"
	at := r.Time.Local()
	if first {
		fmt.Fprintf(w, row, at.Format("TIME (MST)"), "VERB", "CODE", "OBJECT", "USER")
	}
	_, err := fmt.Fprintf(w, row, at.Format(time.DateTime), human.OneLine(r.Verb), r.ResponseStatus.Code, human.OneLine(r.What()), human.OneLine(r.Who()))
	return err
}
