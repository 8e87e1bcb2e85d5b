package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"rekindle/agent/pki"
	"rekindle/agent/rollout/record"
	"rekindle/agent/store"
	"rekindle/internal/human"
	"rekindle/operator/move"
	"rekindle/operator/oidc"
)

func pkiRotateCommand(flags *pkiFlags) *cobra.Command {
	var guard pki.Guard
	command := &cobra.Command{
		Use:   "rotate STORE begin|promote|finish|abort AUTHORITY",
		Short: "rotate a CA without refusing any connection",
		Long: `begin adds a new generation that all nodes trust, promote makes it the signer, and finish drops the old one. abort
undoes begin. Nodes need time to pick up each step; a step that is run too early exits with 3.

AUTHORITY is kubernetes, etcd, front-proxy or service-account. Unless you give them, --settle is at least three resyncs,
and --life at least pki.life.`,
		Example: `  rekindle pki rotate s3://my-bucket/prod begin kubernetes
  rekindle pki rotate s3://my-bucket/prod promote kubernetes   # an hour later
  rekindle pki rotate s3://my-bucket/prod finish kubernetes    # a month later`,
		Args: cobra.ExactArgs(3),
		RunE: func(c *cobra.Command, args []string) error {
			step, name := args[1], args[2]
			if !slices.Contains(pki.Steps, step) {
				return exit{exitUsage, fmt.Errorf("step %q: use %s", step, strings.Join(pki.Steps, ", "))}
			}
			if !slices.Contains(pki.Names, name) {
				return exit{exitUsage, fmt.Errorf("CA %q: use one of %s", name, strings.Join(pki.Names, ", "))}
			}
			if guard.DropImported && step != pki.StepFinish {
				return exit{exitUsage, errors.New("--drop-imported belongs to the step finish")}
			}
			caStore, err := flags.openCAStore(c, args[0])
			if err != nil {
				return err
			}
			resync := flags.effective.Timeouts.Resync
			if !c.Flags().Changed("settle") {
				guard.Settle = max(guard.Settle, 3*resync)
			}
			if !c.Flags().Changed("life") {
				guard.Life = max(guard.Life, flags.effective.PKI.Life)
			}
			if guard.Settle <= 2*resync && !guard.Force {
				return exit{exitUsage, fmt.Errorf("--settle %s: must be more than two resyncs (timeouts.resync is %s)", guard.Settle, resync)}
			}
			if step != pki.StepAbort {
				if err := object(c, move.AgainstRotating(c.Context(), caStore.Records, c.ErrOrStderr()), guard.Force); err != nil {
					return err
				}
			}
			if step == pki.StepPromote {
				warnOfPendingRestarts(c.Context(), caStore.Records, c.ErrOrStderr())
			}
			rotate := func() error { return pkiRotate(c.Context(), caStore, step, name, guard, c.OutOrStdout()) }
			if name == pki.ServiceAccount {
				publish := func(place string) error { return flags.publishKeys(c, caStore, place) }
				return oidc.WhilePublished(c.Context(), caStore, flags.algorithm != "", publish, rotate)
			}
			return rotate()
		},
	}
	set := command.Flags()
	set.DurationVar(&guard.Settle, "settle", time.Hour, "shortest time from begin to promote; use more than two resyncs")
	set.DurationVar(&guard.Life, "life", 30*24*time.Hour, "shortest time from promote to finish; use the lifetime of certificates (pki.life)")
	set.BoolVar(&guard.Force, "force", false, "take the step now, even if it breaks connections or a move is under way")
	set.BoolVar(&guard.DropImported, "drop-imported", false, "with finish: also stop trusting the other keys that pki import brought")
	return command
}

// warnOfPendingRestarts names the nodes whose programs may not have loaded the new generation yet.
func warnOfPendingRestarts(ctx context.Context, records store.Records, w io.Writer) {
	ctx, cancel := context.WithTimeout(ctx, rolloutReadTimeout)
	defer cancel()
	rollouts, err := record.Read(ctx, records)
	if err != nil {
		fmt.Fprintf(w, "warning: cannot check whether nodes still wait for a restart: %v\n", err)
	}

	if pending := rollouts.PendingRestarts(); pending.Count > 0 {
		fmt.Fprintf(w, "warning: %s for a restart (%s), and until then may refuse what the new generation signs; `rekindle status` there says why\n",
			human.Count(pending.Count, "node still waits", "nodes still wait"), human.OneLine(firstFew(pending.Nodes)))
	}
}

func pkiRotate(ctx context.Context, caStore *pki.CAStore, step, name string, guard pki.Guard, w io.Writer) error {
	record, err := caStore.Rotate(ctx, name, step, guard)
	if err != nil {
		return err
	}
	a, err := record.Authority()
	if err != nil {
		return err
	}
	signs := "signs: " + describeCA(a)
	var result string
	switch step {
	case pki.StepBegin:
		result = fmt.Sprintf("begun: nodes trust the new one from their next resync; %s; next: promote, from %s", signs,
			earliest(record.Rotation.Since, guard.Settle))
	case pki.StepPromote:
		result = fmt.Sprintf("promoted: %s; next: finish, from %s", signs, earliest(record.Rotation.Since, guard.Life))
	case pki.StepFinish:
		result = "finished: nodes stop trusting the old one at their next resync; " + signs
	case pki.StepAbort:
		result = "aborted: the new one is gone; " + signs
	}
	fmt.Fprintf(w, "%s: %s\n", name, result)

	imported := len(record.Generations) - 1
	if record.Rotation != nil {
		imported--
	}
	if imported > 0 {
		fmt.Fprintf(w, "%s: %s trusted until a rotation ends with finish --drop-imported\n", name,
			human.Count(imported, "other imported key stays", "other imported keys stay"))
	}
	return nil
}

// earliest formats the time from which the next step is allowed.
func earliest(since time.Time, after time.Duration) string {
	return since.Add(after).UTC().Format(time.RFC3339)
}
