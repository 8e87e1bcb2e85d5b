package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"rekindle/agent/kube"
	"rekindle/internal/human"
	"rekindle/operator/history/objects"
	"rekindle/operator/history/undelete"
)

// undeletion is one run of `rekindle undelete`.
type undeletion struct {
	shared              *globalFlags
	at                  momentFlag
	kubeconfig, context string
	skip                []string
	dryRun, yes         bool
}

func undeleteCommand(shared *globalFlags) *cobra.Command {
	u := &undeletion{shared: shared}
	command := withHistory(shared, &cobra.Command{
		Use:   "undelete TYPE/NAME",
		Short: "bring back a deleted object or namespace, while all other writes stay",
		Long: `Reads the object from the store as it was just before its deletion began, with all that was deleted along with it. Prints a plan,
asks for confirmation, and creates the objects through the API. It overwrites nothing, and can be run again after an interruption.
Exits with 3 if an object, a field or an owner does not return. See docs/guides/undelete.md.`,
		Example: `  rekindle undelete ns/shop --store s3://my-bucket/prod
  rekindle undelete deploy/web -n shop --dry-run
  rekindle undelete ns/shop --at 14:03`,
		Args: objectArgs,
	}, u.run)

	set := command.Flags()
	set.Var(&u.at, "at", atUsage+" (default: just before the deletion)")
	set.StringVar(&u.kubeconfig, "kubeconfig", "", "the kubeconfig (default: that of kubectl; on a master, the administrator's)")
	set.StringVar(&u.context, "context", "", "the kubeconfig's context")
	set.StringSliceVar(&u.skip, "skip", nil, "leave out a TYPE or TYPE/NAME; repeatable")
	set.BoolVar(&u.dryRun, "dry-run", false, "only print the plan")
	set.BoolVar(&u.yes, "yes", false, "do not ask for confirmation")
	return command
}

func (u *undeletion) run(ctx context.Context, h *historyContext) error {
	cluster, server, err := u.connect(h.err)
	if err != nil {
		return exit{exitUsage, fmt.Errorf("kubeconfig: %w: give --kubeconfig, or make one with `rekindle kubeconfig`", err)}
	}
	skip, err := u.skipped(ctx, h)
	if err != nil {
		return fmt.Errorf("--skip: %w", err)
	}
	facts, err := u.gather(ctx, h)
	if err != nil {
		return err
	}
	if err := facts.CheckSkip(skip); err != nil {
		return exit{exitUsage, fmt.Errorf("--skip: %w", err)}
	}
	if err := cluster.Observe(ctx, facts); err != nil {
		return fmt.Errorf("nothing was done: %s: %w", server, err)
	}
	plan, err := undelete.Make(facts, skip)
	if err != nil {
		return exit{exitNotYet, err}
	}

	writes, partial := plan.Count(isWrite), plan.Count(undelete.Step.Partial)
	lost := plan.Count(func(s undelete.Step) bool { return s.Action == undelete.Cannot })
	rows := [][]string{{"ACTION", "OBJECT", "NOTE"}}
	for _, s := range plan {
		rows = append(rows, []string{string(s.Action), human.OneLine(s.String()), human.OneLine(s.Note)})
	}
	printTable(h.out, rows)
	if len(facts.Unread) > 0 {
		fmt.Fprintf(h.out, "warning: %s cannot be read, and may have belonged to it, such as %s: that needs kms:Decrypt or --encryption-config\n",
			human.Count(len(facts.Unread), "other object", "other objects"), human.OneLine(facts.Unread[0].String()))
	}
	fmt.Fprintf(h.out, "\n%s to write to %s; %d cannot return%s.\n", human.Count(writes, "object", "objects"), server, lost,
		human.When(partial > 0, fmt.Sprintf(", and %d only in part", partial)))

	if writes > 0 && !u.dryRun {
		partial, err = u.apply(ctx, h, cluster, facts, plan)
	}
	if err != nil || lost+partial == 0 {
		return err
	}
	return exit{exitNotYet, errors.New(human.Join("; ",
		human.When(lost > 0, human.Count(lost, "object", "objects")+" cannot return: see `cannot` in the plan"),
		human.When(partial > 0, human.Count(partial, "object lacks", "objects lack")+" a field or an owner: see the notes")))}
}

func isWrite(s undelete.Step) bool { return s.Action.Writes() }

func (u *undeletion) connect(warnings io.Writer) (cluster *undelete.Cluster, server string, err error) {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath, rules.MigrationRules = u.kubeconfig, nil
	loaded, err := rules.Load()
	if err == nil && len(loaded.Clusters) == 0 {
		loaded, err = clientcmd.LoadFromFile(u.shared.path(kube.AdminConfig))
	}
	if err != nil {
		return nil, "", err
	}
	config, err := clientcmd.NewDefaultClientConfig(*loaded, &clientcmd.ConfigOverrides{CurrentContext: u.context}).ClientConfig()
	if err != nil {
		return nil, "", err
	}

	config.UserAgent, config.Timeout, config.QPS = "rekindle/"+version, time.Minute, -1 // undelete limits its requests itself
	config.WarningHandler = rest.NewWarningWriter(warnings, rest.WarningWriterOptions{Deduplicate: true})
	client, err := kube.New(config)
	return &undelete.Cluster{Client: client}, config.Host, err
}

func (u *undeletion) skipped(ctx context.Context, h *historyContext) (all []objects.Ref, err error) {
	for _, text := range u.skip {
		ref, err := objects.ParseArgs([]string{text}, "")
		if err == nil {
			ref.Type, err = h.Type(ctx, ref.Type)
		}
		if err != nil {
			return nil, err
		}
		all = append(all, ref)
	}
	return all, nil
}

// gather says which state it takes, and reads it. It removes the temporary files, which must not outlast the question that follows.
func (u *undeletion) gather(ctx context.Context, h *historyContext) (*undelete.Facts, error) {
	defer h.Close()
	if u.at.given() {
		point, err := h.Point(ctx, u.at.Moment)
		if err != nil {
			return nil, err
		}
		fmt.Fprintf(h.out, "This plan brings back %s as it was at %s.\n\n", h.selector, point)
		return undelete.Gather(ctx, h.Past, h.object(), point.Revision)
	}

	deletion, err := undelete.LastDeletion(ctx, h.Past, h.object())
	if err != nil {
		return nil, err
	}
	for _, gap := range deletion.Gaps {
		fmt.Fprintln(h.err, "warning: after this deletion,", gap)
	}
	if deletion.Again.Revision > 0 {
		fmt.Fprintf(h.out, "It existed again at %s, and the store has no deletion after that.\n", deletion.Again)
	}
	fmt.Fprintf(h.out, "The deletion of %s began at %s. This plan brings back the state before it.\n\n", h.selector, deletion.Began)

	facts, err := undelete.Gather(ctx, h.Past, h.object(), deletion.Began.Revision-1)
	if err == nil {
		facts.Deletion = deletion
	}
	return facts, err
}

// apply returns how many objects have returned only in part.
func (u *undeletion) apply(ctx context.Context, h *historyContext, cluster *undelete.Cluster, facts *undelete.Facts, plan undelete.Plan) (int, error) {
	if err := confirm(u.yes, "yes", h.out); err != nil {
		return 0, err
	}

	start, done, total, partial := time.Now(), 0, plan.Count(isWrite), map[objects.Ref]bool{}
	note := func(s undelete.Step, text string) { fmt.Fprintln(h.out, human.OneLine("note: "+s.String()+": "+text)) }
	lacks := func(s undelete.Step, text string) {
		partial[s.Ref] = true
		note(s, text)
	}
	err := cluster.Apply(ctx, plan, undelete.Progress{
		Done: func(s undelete.Step) {
			done++
			fmt.Fprintf(h.out, "[%d/%d] %s\n", done, total, human.OneLine(s.String()))
		},
		Note:    note,
		Partial: lacks,
		Dropped: func(s undelete.Step, fields []string) {
			lacks(s, fmt.Sprintf("the API has dropped %s: %s prints the object as it was", human.List(fields...), facts.Show(s.Ref)))
		},
		Waits: func(what string, atMost time.Duration) {
			fmt.Fprintf(h.out, "waiting up to %s %s\n", human.Duration(atMost), human.OneLine(what))
		},
	})
	if err != nil {
		return 0, fmt.Errorf("%w\nstopped after %d of %d objects: remove the cause, and run the command again to go on; --skip TYPE/NAME leaves one out",
			err, done, total)
	}
	fmt.Fprintf(h.out, "done in %s\n", human.Duration(time.Since(start)))
	return len(partial), nil
}
