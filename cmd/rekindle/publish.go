package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"

	"rekindle/agent"
	"rekindle/agent/access"
	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/human"
	"rekindle/agent/offline"
	"rekindle/agent/rollout"
	"rekindle/agent/rollout/admin"
	"rekindle/agent/running"
)

type publishFlags struct {
	key, passwordFile string
	at                access.Remote
	parallel          int
	force             bool

	target assets.Target // set by open
}

func publishCommand(shared *globalFlags) *cobra.Command {
	var flags publishFlags
	command := &cobra.Command{
		Use:   "publish DIR STORE",
		Short: "upload a directory to a store, with a manifest",
		Long: `Hashes the files in DIR, uploads those missing from STORE, and writes the manifest last, so that nodes never see a
partial publication. It is safe to interrupt or repeat.`,
		Example: `  rekindle publish ./assets s3://my-bucket/prod
  rekindle publish ./assets dir:///srv/mirror --sign minisign.key`,
		Args: cobra.ExactArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			flags.at.Store = args[1]
			return flags.publish(c.Context(), shared.options(c.ErrOrStderr()), args[0], c.OutOrStdout(), c.ErrOrStderr())
		},
	}
	set := command.Flags()
	flags.addSigning(set)
	s3Flags(set, &flags.at, "")
	set.IntVar(&flags.parallel, "parallel", 4, "number of parallel uploads")
	flags.addForce(set)
	return command
}

func (f *publishFlags) addSigning(set *pflag.FlagSet) {
	set.StringVar(&f.key, "sign", "", "minisign secret key that signs the manifest")
	set.StringVar(&f.passwordFile, "password-file", "", "file with the key's password")
}

func (f *publishFlags) addForce(set *pflag.FlagSet) {
	set.BoolVar(&f.force, "force", false, "publish a cluster.yaml even if running nodes will ignore part of it")
}

// open sets f.target.
func (f *publishFlags) open(ctx context.Context, common agent.Options) error {
	newS3, err := s3For(ctx, f.at.AWS(common), f.at.Store)
	if err != nil {
		return err
	}
	f.target, err = assets.ParseTarget(f.at.Store, newS3)
	if err != nil {
		return exit{exitUsage, err}
	}
	return nil
}

// options returns the options for publishing to f.target. It may ask for the key's password.
func (f *publishFlags) options() (options assets.PublishOptions, err error) {
	options = assets.PublishOptions{Target: f.target, Parallel: f.parallel}
	if f.key != "" {
		options.Key, err = assets.SecretKey(f.key, f.password)
	}
	return options, err
}

func (f *publishFlags) publish(ctx context.Context, common agent.Options, dir string, stdout, stderr io.Writer) error {
	if err := f.open(ctx, common); err != nil {
		return err
	}
	if err := f.check(ctx, common, filepath.Join(dir, "cluster.yaml"), stderr); err != nil {
		return err
	}
	options, err := f.options()
	if err != nil {
		return err
	}

	readCtx, cancel := context.WithTimeout(ctx, rolloutReadTimeout)
	defer cancel()
	record, errRecord := rollout.Read(readCtx, f.target) // publishing must work without it

	progress := newProgressBar(stderr)
	options.Dir, options.After, options.Progress = dir, admin.HighestSerial(record), progress.show
	start := time.Now()
	result, err := assets.Publish(ctx, options)
	progress.end()
	if err != nil {
		return err
	}

	how := "unsigned"
	if f.key != "" {
		how = "signed"
	}
	if result.Unchanged {
		fmt.Fprintf(stdout, "%s: unchanged: %d objects, %s, manifest %.12s (%s)\n", f.at.Store, result.Objects,
			human.Bytes(result.Bytes), result.Manifest, how)
	} else {
		fmt.Fprintf(stdout, "%s: published %d objects, %s, of which %d were new (%s sent) in %s; manifest %.12s (%s)\n",
			f.at.Store, result.Objects, human.Bytes(result.Bytes), result.Uploaded, human.Bytes(result.Sent),
			human.Duration(time.Since(start)), result.Manifest, how)
	}
	fmt.Fprintf(stdout, "the newest publication is %s\n", result.Publication)
	f.printNext(stdout, record)
	if errRecord != nil {
		fmt.Fprintf(stderr, "warning: cannot check whether roll-outs are paused: %v\n", errRecord)
	}
	return nil
}

// printNext says how the roll-out of a new publication goes on.
func (f *publishFlags) printNext(w io.Writer, record rollout.Record) {
	if !record.Paused.IsZero() {
		fmt.Fprintf(w, "roll-outs are paused since %s: to go on, run `rekindle rollout resume %s`\n", human.Time(record.Paused), f.at.Store)
	}
	if record.Version > 0 {
		fmt.Fprintf(w, "follow it with `rekindle rollout status --wait %s`\n", f.at.Store)
	}
}

// check rejects a cluster.yaml that no node could read, or whose changes a running cluster cannot apply. A role that fails to render is
// only a warning, because user-data may supply the values that its templates need.
func (f *publishFlags) check(ctx context.Context, common agent.Options, name string, stderr io.Writer) error {
	data, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return exit{exitUsage, err}
	}
	overlay := filepath.Join(filepath.Dir(name), "roles")
	if _, err := os.Stat(overlay); err != nil {
		overlay = ""
	}
	problems, findings := offline.Check(name, data, "", directory(overlay), offline.Example())
	if problems.Err() != nil {
		return exit{exitUsage, fmt.Errorf("nothing was published: no node could read its configuration: %w", problems.Err())}
	}
	for _, finding := range findings {
		for _, err := range finding.Errs {
			fmt.Fprintf(stderr, "warning: %s: role %s: %v\n", name, finding.Role, err)
		}
	}
	printWarnings(stderr, name, findings)
	return f.checkRunning(ctx, common, name, data, stderr)
}

// checkRunning rejects a cluster.yaml whose changes the running cluster cannot apply, unless --force is given. data may be nil.
func (f *publishFlags) checkRunning(ctx context.Context, common agent.Options, name string, data []byte, stderr io.Writer) error {
	if f.force || data == nil {
		return nil
	}
	cfg, problems := config.Check(name, data)
	if err := problems.Err(); err != nil {
		return exit{exitUsage, fmt.Errorf("nothing was published: no node could read its configuration (--force publishes it anyway): %w", err)}
	}

	ctx, cancel := context.WithTimeout(ctx, rolloutReadTimeout)
	defer cancel()
	opened, _, err := f.at.Open(ctx, f.at.AWS(common))
	var refused []error
	if err == nil {
		refused, err = running.Refused(ctx, opened, cfg)
	}
	if err != nil {
		fmt.Fprintf(stderr, "warning: cannot check whether running nodes can apply %s: %v\n", name, err)
		return nil
	}
	if len(refused) > 0 {
		return exit{exitUsage, fmt.Errorf("nothing was published: running nodes would not follow %s (--force publishes it anyway): %w",
			name, errors.Join(refused...))}
	}
	return nil
}

// password returns the signing key's password. It is called only if the key is encrypted.
func (f *publishFlags) password() (string, error) {
	if f.passwordFile != "" {
		data, err := os.ReadFile(f.passwordFile)
		return strings.TrimRight(string(data), "\r\n"), err
	}
	if secret, ok := os.LookupEnv("REKINDLE_SIGN_PASSWORD"); ok {
		return secret, nil
	}
	if !term.IsTerminal(int(os.Stdin.Fd())) {
		return "", errors.New("none given: use --password-file, or REKINDLE_SIGN_PASSWORD")
	}
	_, _ = fmt.Fprint(os.Stderr, "password of the signing key: ")
	secret, err := term.ReadPassword(int(os.Stdin.Fd()))
	_, _ = fmt.Fprintln(os.Stderr)
	return string(secret), err
}
