package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"sigs.k8s.io/yaml"

	"rekindle/internal/human"
)

const showSecretsUsage = "print the values of Secrets; encrypted ones need kms:Decrypt on their key"

func historyShowCommand(shared *globalFlags) *cobra.Command {
	var at momentFlag
	var format output
	var secrets bool
	command := withHistory(shared, &cobra.Command{
		Use:     "show TYPE/NAME",
		Short:   "print an object as it was at a time, as YAML",
		Example: "  rekindle history show deploy/web -n shop --at '10m ago'",
		Args:    objectArgs,
	}, func(ctx context.Context, h *historyContext) error {
		point, err := h.Point(ctx, at.Moment)
		if err != nil {
			return err
		}
		stored, err := h.Get(ctx, point.Revision, h.object())
		if err := errors.Join(err, h.Close()); err != nil {
			return err
		}
		if stored.Value == nil {
			return fmt.Errorf("%s did not exist at %s: check its namespace (%s) and the time with `%s`",
				h.selector, point, h.object().Namespace, human.Command("history", h.selector.Type+"/"+h.selector.Name))
		}

		text, err := h.YAML(ctx, stored, secrets)
		if err != nil {
			return err
		}
		if format != "json" {
			fmt.Fprintf(h.out, "# at %s\n%s", point, text)
			return nil
		}

		data, err := yaml.YAMLToJSON([]byte(text))
		if err != nil || string(data) == "null" { // the text is a comment that says why
			return cmp.Or(err, errors.New(strings.TrimSpace(strings.TrimPrefix(text, "#"))))
		}
		return format.writeUnescaped(h.out, json.RawMessage(data))
	})

	format.offer(command, "yaml", "json")
	command.Flags().Var(&at, "at", atUsage+" (default: the newest)")
	command.Flags().BoolVar(&secrets, "show-secrets", false, showSecretsUsage)
	return command
}

func historyDiffCommand(shared *globalFlags) *cobra.Command {
	var since, until momentFlag
	var secrets bool
	command := withHistory(shared, &cobra.Command{
		Use:   "diff [TYPE[/NAME]] --since TIME",
		Short: "print how objects differ between two times",
		Example: `  rekindle history diff deploy/web -n shop --since '1h ago'
  rekindle history diff -n shop --since 14:00 --until 14:05`,
		Args:        selectorArgs,
		Annotations: map[string]string{requiredFlag: "since"},
	}, func(ctx context.Context, h *historyContext) error {
		from, errFrom := h.Point(ctx, since.Moment)
		to, errTo := h.Point(ctx, until.Moment)
		if err := errors.Join(errFrom, errTo); err != nil {
			return err
		}
		pairs, err := h.Differences(ctx, h.object(), from.Revision, to.Revision)
		if err != nil {
			return err
		}

		var unread []error
		for _, pair := range pairs {
			unread = append(unread, h.WriteDiff(ctx, h.out, pair, from, to, secrets))
		}
		fmt.Fprintf(h.err, "%s between %s and %s\n", human.Count(len(pairs), "object differs", "objects differ"), from, to)
		return errors.Join(unread...)
	})

	set := command.Flags()
	set.Var(&since, "since", "the first state")
	set.Var(&until, "until", "the second state (default: the newest)")
	set.BoolVar(&secrets, "show-secrets", false, showSecretsUsage)
	return command
}
