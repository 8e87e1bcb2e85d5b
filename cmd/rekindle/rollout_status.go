package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"rekindle/agent/rollout/record"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/internal/human"
	"rekindle/internal/pace"
	"rekindle/operator/rollout/admin"
	"rekindle/operator/status/overview"
)

// rolloutPoll is the pause between two looks at the store. Each look costs three requests.
var rolloutPoll = pace.Scaled(2 * time.Second)

var rolloutExitCodes = map[string]int{admin.Done: 0, admin.Failed: exitFailed, admin.Pending: exitNotYet}

func rolloutStatusCommand(flags *rolloutFlags) *cobra.Command {
	var wait, addons bool
	var timeout time.Duration
	var format output
	command := &cobra.Command{
		Use:   "status STORE",
		Short: "show how far each role and pool is with the newest publication",
		Long: `Shows the state of each role and pool, which nodes have a turn or wait, and which refused and why. The exit code follows
the result:

  0  done      the masters have seen the newest publication, every role is stable or empty, and a master is up
  1  failed    they have seen it, and a role is refused, or has been unusable for more than a minute
  3  pending   anything else; it also exits with 3 if it cannot read the store

--wait looks every 2 s, prints each change to standard error, and outlasts an outage of the store. With --addons, the
add-ons must be applied and their hooks must have run; their pods need to be ready only if old objects wait for them. A
failing add-on makes the result "failed", with --wait after five minutes.

The JSON has:

  result             done, failed or pending
  newest             the store's newest publication
  candidate          the newest that the masters have seen; roles and refusals are about this one
  seen               whether both are the same
  paused             since when roll-outs are paused; absent if they are not
  roles[]
    role, stable     the role, and the last publication that was stable for all its kinds with nodes
    state            stable, waiting (no node has had a turn), trying (the canary has), rolling,
                     held (by a pause, the window or rollout.mode), unusable, refused, or empty (no node reports)
    since            when it last made progress
    done, waiting    how many nodes run the candidate, and how many do not
    released         how many have not reported: the Node is new, or no agent runs there
    turns[]          node, since and of: a node that has a turn, since when, and for which publication
    next, why        up to ten nodes that wait, and why
  kinds[]
    role, pool, arch a kind of node; a pool that only cluster.yaml knows has neither role nor arch
    stable           the publication that its new nodes boot
    state            as for a role; without nodes it is untried, or empty if it has proved the candidate
    done, waiting    as for a role, and so is why
  refusals[]         role, all and why: the role whose node went back, whether that binds all roles, and the reason
  notes[]            reason and message. The reasons are AddonsPending, AddonFailed, NoRecord, RecordDamaged,
                     NoManifest, PutBack, NotSeen, NoServer (masters still boot), OutOfDate (no master has
                     reported for 10 minutes) and Unattended (not every master takes part)`,
		Example: `  rekindle rollout status s3://my-bucket/prod
  rekindle publish prod s3://my-bucket/prod && rekindle rollout status s3://my-bucket/prod --wait`,
	}
	flags.run = func(c *cobra.Command, _ []string) (err error) {
		var state admin.State
		var watch overview.AddonWatch
		if wait {
			watch.Patience = overview.AddonPatience
		}
		look := func(ctx context.Context) (admin.Summary, error) {
			read, err := flags.read(ctx)
			if err == nil {
				state = read
			}
			s := read.Summarise(time.Now())
			if err == nil && addons {
				err = watch.Judge(ctx, read, &s)
			}
			return s, err
		}

		var s admin.Summary
		if wait {
			s, err = awaitRollout(c.Context(), look, timeout, c.ErrOrStderr())
		} else {
			s, err = look(c.Context())
		}
		if err != nil {
			return exit{exitNotYet, err} // pipelines take 1 for a bad publication
		}

		s.AddUnusedPools(c.Context(), state.Store)
		out := c.OutOrStdout()
		return format.print(out, s, func() { printRollout(out, s, flags.at.Store, time.Now()) }, rolloutExitCodes[s.Result])
	}
	command.Flags().BoolVar(&wait, "wait", false, "wait until the roll-out is done or has failed")
	command.Flags().BoolVar(&addons, "addons", false, "the roll-out is done only when its add-ons are applied too")
	command.Flags().DurationVar(&timeout, "timeout", 30*time.Minute, "how long to wait")
	format.add(command)
	return command
}

// awaitRollout looks until the roll-out is done or has failed, and logs each change. After the timeout it returns the last summary.
func awaitRollout(ctx context.Context, look func(context.Context) (admin.Summary, error), timeout time.Duration, log io.Writer) (admin.Summary, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("not done after %s", timeout))
	defer cancel()

	var last admin.Summary
	var logged string
	for {
		s, err := look(ctx)
		if errors.Is(err, admin.ErrEmpty) || errors.Is(err, store.ErrDenied) {
			return last, err
		}

		line := "cannot read the store"
		if err == nil {
			last, line = s, rolloutLine(s)
		}
		if line != logged && ctx.Err() == nil {
			fmt.Fprintln(log, time.Now().UTC().Format(time.TimeOnly), line+human.When(err != nil, human.OneLine(fmt.Sprint(": ", err))))
			logged = line
		}
		if err == nil && s.Result != admin.Pending {
			return s, nil
		}

		select {
		case <-time.After(rolloutPoll):
		case <-ctx.Done():
			fmt.Fprintln(log, time.Now().UTC().Format(time.TimeOnly), context.Cause(ctx))
			if last.Result == "" {
				return last, err
			}
			return last, nil
		}
	}
}

// rolloutLine describes the roll-out in one line.
func rolloutLine(s admin.Summary) string {
	parts := []string{human.When(!s.Paused.IsZero(), "paused")}
	for _, role := range s.Roles {
		parts = append(parts, human.When(s.Seen, fmt.Sprintf("%s %s %d/%d", role.Role, role.State, role.Done, role.Done+role.Waiting)))
	}
	for _, note := range s.Notes {
		parts = append(parts, note.Message)
	}
	return fmt.Sprintf("publication %s: %s", s.Newest, human.Join("; ", parts...))
}

func printRollout(w io.Writer, s admin.Summary, place string, now time.Time) {
	ago := func(t time.Time) string { return age(now.Sub(t).Seconds()) }
	published := human.When(!s.Newest.Time.IsZero(), "published "+human.Time(s.Newest.Time)+" ("+ago(s.Newest.Time)+" ago)")
	fmt.Fprintln(w, "newest publication:", human.List(cmp.Or(s.Newest.String(), "none"), published))
	if !s.Paused.IsZero() {
		fmt.Fprintf(w, "roll-outs are paused since %s (%s ago)\n", human.Time(s.Paused), ago(s.Paused))
	}
	for _, note := range s.Notes {
		fmt.Fprintln(w, note.Message)
	}

	if len(s.Roles) > 0 {
		rows := [][]string{{"ROLE", "STATE", "FOR", "STABLE", "CANDIDATE", "DONE", "WAITING"}}
		if slices.ContainsFunc(s.Roles, func(r admin.Role) bool { return r.Unreported > 0 }) {
			rows[0] = append(rows[0], "NO REPORT")
		}
		for _, r := range s.Roles {
			row := []string{r.Role, string(r.State), ago(r.Since), r.Stable.String(), human.When(r.Stable != s.Candidate, s.Candidate.String()),
				fmt.Sprint(r.Done), fmt.Sprint(r.Waiting), fmt.Sprint(r.Unreported)}
			rows = append(rows, row[:len(rows[0])])
		}
		fmt.Fprintln(w)
		printTable(w, rows)
	}

	lines := printKinds(w, s)
	for _, r := range s.Roles {
		for _, turn := range r.Turns {
			earlier := human.When(turn.Publication != "" && turn.Publication != s.Candidate.Short(), "; it is still busy with publication "+turn.Publication)
			lines = append(lines, fmt.Sprintf("%s: %s has had its turn for %s%s", r.Role, turn.Node, ago(turn.Since), earlier))
		}
		waiting := max(r.Waiting-len(r.Turns), len(r.Next))
		switch {
		case r.State == record.Unusable:
			lines = append(lines, fmt.Sprintf("%s: cannot use %s: %s", r.Role, s.Candidate, r.Why))
		case r.State != record.Refused && waiting > 0:
			who := human.Count(waiting, "node waits", "nodes wait") + human.When(len(r.Next) > 0, " ("+firstFew(r.Next)+")")
			lines = append(lines, human.Join(": ", r.Role, who, r.Why))
		case r.State == record.Waiting && r.Why != "":
			lines = append(lines, fmt.Sprintf("%s: %s", r.Role, r.Why))
		}
	}
	for _, r := range s.Refusals {
		lines = append(lines, fmt.Sprintf("%s: refused %s%s: %s", cmp.Or(r.Role, "an earlier release"), s.Candidate, human.When(r.All, " for all roles"), r.Why))
	}
	if text := human.Join("\n", append(lines, rolloutAdvice(s, human.ShellWords(place)))...); text != "" {
		fmt.Fprintf(w, "\n%s\n", text)
	}
}

// printKinds prints a table of the kinds if it says more than that of the roles. It returns a line for each kind that needs explaining.
func printKinds(w io.Writer, s admin.Summary) (lines []string) {
	if len(s.Kinds) <= len(s.Roles) && !slices.ContainsFunc(s.Kinds, func(k admin.Kind) bool { return k.Pool != "" || k.State == record.Refused }) {
		return nil
	}

	rows := [][]string{{"POOL", "ROLE", "ARCH", "STATE", "NEW NODES BOOT", "DONE", "WAITING"}}
	for _, k := range s.Kinds {
		rows = append(rows, []string{cmp.Or(k.Pool, "-"), cmp.Or(k.Role, "-"), cmp.Or(k.Arch, "-"), string(k.State),
			cmp.Or(k.Stable.String(), "-"), fmt.Sprint(k.Done), fmt.Sprint(k.Waiting)})

		name := human.Join(" ", k.Role, human.When(k.Pool != "", "pool "+k.Pool), human.When(k.Arch != "", "("+k.Arch+")"))
		saidForRole := slices.ContainsFunc(s.Roles, func(r admin.Role) bool { return r.Role == k.Role && r.Why == k.Why })
		switch {
		case k.State == record.Untried:
			lines = append(lines, name+": untried, because no node reports; its first node will try the publication")
		case k.Why != "" && !saidForRole:
			lines = append(lines, name+": "+k.Why)
		}
	}
	fmt.Fprintln(w)
	printTable(w, rows)
	return lines
}

// rolloutAdvice says what to do next, or returns "" if the notes have said it.
func rolloutAdvice(s admin.Summary, place string) string {
	switch {
	case s.Result == admin.Failed && slices.ContainsFunc(s.Roles, func(r admin.Role) bool { return strings.Contains(r.Why, "is older than rekindle") }):
		return "what to do: " + reasons.AgentTooOld.Hint()
	case s.Result == admin.Failed:
		return "what to do: correct the files and run `rekindle publish`, or\n" +
			"  to go back on all nodes: rekindle rollout undo " + place + "\n" +
			"  if the cause was outside the publication: rekindle rollout retry " + place
	case !s.Paused.IsZero():
		return "what to do: to go on, run `rekindle rollout resume " + place + "`"
	case slices.ContainsFunc(s.Roles, func(r admin.Role) bool { return r.State == record.Held && strings.Contains(r.Why, "window") }):
		return "what to do: wait for the window, or publish another rollout.window if the change is urgent"
	case s.Result == admin.Pending && len(s.Notes) == 0:
		return "what to do: follow it with `rekindle rollout status --wait " + place + "`"
	}
	return ""
}
