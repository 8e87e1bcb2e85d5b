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
	"golang.org/x/term"

	"rekindle/agent"
	"rekindle/agent/access"
	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/human"
	"rekindle/agent/offline"
	"rekindle/agent/running"
)

type publishFlags struct {
	key, passwordFile string
	at                access.Remote
	parallel          int
	force             bool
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
	set.StringVar(&flags.key, "sign", "", "minisign secret key that signs the manifest")
	set.StringVar(&flags.passwordFile, "password-file", "", "file with the key's password")
	s3Flags(set, &flags.at, "")
	set.IntVar(&flags.parallel, "parallel", 4, "number of parallel uploads")
	set.BoolVar(&flags.force, "force", false, "publish a cluster.yaml even if running nodes will ignore part of it")
	return command
}

func (f *publishFlags) publish(ctx context.Context, common agent.Options, dir string, stdout, stderr io.Writer) error {
	newS3, err := s3For(ctx, f.at.AWS(common), f.at.Store)
	if err != nil {
		return err
	}
	target, err := assets.ParseTarget(f.at.Store, newS3)
	if err != nil {
		return exit{exitUsage, err}
	}
	if err := f.check(ctx, common, filepath.Join(dir, "cluster.yaml"), stderr); err != nil {
		return err
	}
	options := assets.PublishOptions{Dir: dir, Target: target, Parallel: f.parallel}
	if f.key != "" {
		if options.Key, err = assets.SecretKey(f.key, f.password); err != nil {
			return err
		}
	}
	progress := newProgressBar(stderr)
	options.Progress = progress.show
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
		return nil
	}
	fmt.Fprintf(stdout, "%s: published %d objects, %s, of which %d were new (%s sent) in %s; manifest %.12s (%s)\n",
		f.at.Store, result.Objects, human.Bytes(result.Bytes), result.Uploaded, human.Bytes(result.Sent),
		human.Duration(time.Since(start)), result.Manifest, how)
	return nil
}

// rolloutReadTimeout limits the query for what the cluster currently runs.
const rolloutReadTimeout = 15 * time.Second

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
	if f.force {
		return nil
	}
	cfg, _ := config.Check(name, data)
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
