package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/rollout/record"
	"rekindle/agent/store"
	"rekindle/agent/versions"
	"rekindle/internal/human"
	"rekindle/operator/directory"
	"rekindle/operator/etcd/access"
	"rekindle/operator/rollout/admin"
)

type publishFlags struct {
	keys, passwordFiles []string
	at                  access.Remote
	parallel            int
	force, dryRun       bool
	undoBundle          bool
	downgrade           bool
	origin              assets.Origin
	userDataFlags
	format output

	target        assets.Target // set by open
	subject       string        // of the commit; set by noteCommit
	outcome       outcome
	keepsVersions bool // an undo leaves the servers on the minor versions that they cannot leave
}

func publishCommand(shared *globalFlags) *cobra.Command {
	var flags publishFlags
	command := &cobra.Command{
		Use:   "publish DIR|FILE STORE",
		Short: "upload a directory or a bundle to a store, with a manifest",
		Long: `Checks DIR, prints what changes, uploads the files missing from STORE, and writes the manifest last, so that nodes never
see a partial publication. It is safe to interrupt or repeat. A FILE of "rekindle bundle" is signed already, and needs
no key. Without STORE, $REKINDLE_STORE counts, and then the store that DIR names.

It also uploads the files that STORE has archived. It prints the publication's serial, and says if roll-outs are paused.
The changes go to standard error, or with --dry-run to standard output. A dry run needs no signing key.

Exits with 2, and publishes nothing, if the check finds errors or the change does not fit the cluster. See
docs/reference/directory.md.`,
		Example: `  rekindle publish prod s3://my-bucket/prod --dry-run
  rekindle publish prod
  rekindle publish prod s3://my-bucket/prod
  rekindle publish prod dir:///srv/mirror --sign minisign.key
  rekindle publish prod.bundle s3://my-bucket/prod`,
		Args: cobra.ExactArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			flags.at.Store = args[1]
			return flags.printingOutcome(c, func() error { return flags.publish(c, shared.options(c.ErrOrStderr()), args[0]) })
		},
	}
	set := command.Flags()
	flags.addSigning(set)
	s3Flags(set, &flags.at, "")
	set.IntVar(&flags.parallel, "parallel", 4, "number of parallel uploads")
	set.BoolVar(&flags.dryRun, "dry-run", false, "check the directory and print what would change, but write nothing")
	set.StringArrayVar(&flags.configs, "config", nil, "file that overrides cluster.yaml in the checks, such as user-data; repeatable")
	set.BoolVar(&flags.undoBundle, "undo", false, "undo the bundle FILE: return to the publication that it was built on")
	flags.addGroups(set)
	flags.addDowngrade(set)
	flags.addForce(set)
	flags.format.add(command)
	return command
}

func (f *publishFlags) addSigning(set *pflag.FlagSet) {
	f.addOrigin(set)
	set.StringArrayVar(&f.keys, "sign", nil, "minisign secret key that signs the manifest; to change keys, give the old one and then the new one")
	set.StringArrayVar(&f.passwordFiles, "password-file", nil, "file with the keys' password, or one file for each key (default: $REKINDLE_SIGN_PASSWORD, or a prompt)")
}

func (f *publishFlags) addDowngrade(set *pflag.FlagSet) {
	set.BoolVar(&f.downgrade, "downgrade", false, "allow a downgrade by one minor version of Kubernetes; --force alone does not allow it")
}

func (f *publishFlags) addForce(set *pflag.FlagSet) {
	set.BoolVar(&f.force, "force", false, "publish despite errors, and even if it does not fit the cluster")
}

// open sets f.target.
func (f *publishFlags) open(ctx context.Context, common access.Options) error {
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
func (f *publishFlags) options(rollouts record.Record, stderr io.Writer) (assets.PublishOptions, error) {
	origin, err := f.completeOrigin()
	if err != nil {
		return assets.PublishOptions{}, err
	}
	options := assets.PublishOptions{
		Origin:   origin,
		Target:   f.target,
		Parallel: f.parallel,
		After:    admin.HighestSerial(rollouts),
		By:       version,
		Bootable: rollouts.Bootable(),
		Warn:     func(text string) { fmt.Fprintln(stderr, "warning: "+text) },
	}

	for i, path := range f.keys {
		if path == "" { // a pipeline's variable that is not set
			continue
		}
		key, err := assets.SecretKey(path, func() (string, error) { return f.password(i) })
		switch {
		case err != nil:
			return options, err
		case options.Key == nil:
			options.Key = key
		default:
			options.MoreKeys = append(options.MoreKeys, key)
		}
	}
	return options, nil
}

func (f *publishFlags) publish(c *cobra.Command, common access.Options, dir string) (err error) {
	ctx, stdout, stderr := c.Context(), c.OutOrStdout(), c.ErrOrStderr()
	if err := f.open(ctx, common); err != nil {
		return err
	}
	if info, err := os.Stat(dir); err == nil && info.Mode().IsRegular() {
		return f.publishBundle(c, common, dir)
	}
	if f.undoBundle {
		return usageError(c, errors.New("--undo takes the file of a bundle; otherwise run `rekindle rollout undo`"))
	}

	d, err := f.readDirectory(ctx, c.InOrStdin(), dir, f.keys...)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	if err := f.check(ctx, common, d, stderr); err != nil {
		return err
	}

	rollouts := f.readRecord(ctx, stderr)
	if f.dryRun {
		f.warnOfUnreadableKeys(stderr)
		return f.rehearse(ctx, d, rollouts, stdout)
	}
	return f.upload(ctx, d, rollouts, stdout, stderr)
}

// warnOfUnreadableKeys only warns, because a pipeline may rehearse without its keys.
func (f *publishFlags) warnOfUnreadableKeys(stderr io.Writer) {
	for _, path := range f.keys {
		if _, err := assets.ReadKeyFile(path); err != nil && path != "" {
			fmt.Fprintf(stderr, "warning: --sign will fail without --dry-run: %v\n", err)
		}
	}
}

// readRecord returns the roll-out record, or an empty one.
func (f *publishFlags) readRecord(ctx context.Context, stderr io.Writer) record.Record {
	readCtx, cancel := context.WithTimeout(ctx, rolloutReadTimeout)
	defer cancel()
	rollouts, errRecord := record.Read(readCtx, f.target) // publishing must work without it
	if errRecord != nil && !errors.Is(errRecord, store.ErrNoStore) {
		fmt.Fprintf(stderr, "warning: cannot check whether roll-outs are paused: %v\n", errRecord)
	}
	return rollouts
}

// rehearse prints what a publication would change.
func (f *publishFlags) rehearse(ctx context.Context, d *directory.Directory, rollouts record.Record, stdout io.Writer) error {
	manifest, err := assets.Scan(ctx, d.PublishOptions(assets.PublishOptions{}))
	if err != nil {
		return fmt.Errorf("%s: %w", d.Name, err)
	}
	if err := f.review(ctx, d.With(manifest), rollouts, stdout); err != nil {
		return err
	}
	f.printRehearsed(stdout, manifest)
	return nil
}

func (f *publishFlags) printRehearsed(w io.Writer, m *assets.Manifest) {
	fmt.Fprintf(w, "%s: nothing was published; without --dry-run it gets %d objects, %s\n", f.at.Store, len(m.Objects), human.Bytes(m.Total()))
}

// upload publishes the directory. The changes go to standard error, so that standard output has only the result.
func (f *publishFlags) upload(ctx context.Context, d *directory.Directory, rollouts record.Record, stdout, stderr io.Writer) error {
	f.noteCommit(ctx, d)
	options, err := f.options(rollouts, stderr)
	if err != nil {
		return err
	}

	var refused error
	progress := newProgressBar(stderr)
	options.Progress = func(now assets.Progress) { progress.show(now) }
	options.Approve = func(m *assets.Manifest) error {
		progress.end()
		refused = f.review(ctx, d.With(m), rollouts, stderr)
		progress = newProgressBar(stderr)
		return refused
	}
	start := time.Now()
	result, err := assets.Publish(ctx, d.PublishOptions(options))
	progress.end()
	if err != nil {
		return cmp.Or(refused, err)
	}

	f.printResult(stdout, stderr, result, start)
	f.printNext(stdout, rollouts)
	return nil
}

// printResult says what a publication that began at start has done.
func (f *publishFlags) printResult(stdout, stderr io.Writer, result assets.Result, start time.Time) {
	f.outcome.Publication, f.outcome.Unchanged, f.outcome.Signed = &result.Publication, result.Unchanged, result.Signed
	how := "unsigned"
	if result.Signed {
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
	if result.Unchanged && result.Uploaded > 0 {
		fmt.Fprintf(stdout, "repaired %s missing, archived or damaged\n", human.Count(result.Uploaded, "object that was", "objects that were"))
	}
	fmt.Fprintf(stdout, "the newest publication is %s\n", result.Publication)
	if result.AddonsExposed {
		fmt.Fprintln(stderr, "warning: every node can read the add-ons, with their Secrets: allow s3:PutObjectTagging on objects/*, and publish again")
	}
}

// printNext says how the roll-out of a new publication goes on.
func (f *publishFlags) printNext(w io.Writer, rollouts record.Record) {
	if !rollouts.Paused.IsZero() {
		fmt.Fprintf(w, "roll-outs are paused since %s: to go on, run `%s`\n", human.Time(rollouts.Paused), human.Command("rollout", "resume", f.at.Store))
	}
	if rollouts.Version > 0 {
		fmt.Fprintf(w, "follow it with `%s`\n", human.Command("rollout", "status", "--wait", f.at.Store))
	}
}

// checkRunning rejects a cluster.yaml whose changes the running cluster cannot apply, unless --force is given. data may be nil.
func (f *publishFlags) checkRunning(ctx context.Context, common access.Options, name string, data []byte, stderr io.Writer) error {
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
		refused, err = versions.Refused(ctx, opened, cfg)
	}
	if err != nil && !errors.Is(err, store.ErrNoStore) { // the first publication creates a directory
		fmt.Fprintf(stderr, "warning: cannot check whether running nodes can apply %s: %v\n", name, err)
		return nil
	}
	refused = slices.DeleteFunc(refused, func(why error) bool { return f.keepsVersions && errors.Is(why, versions.ErrDowngrade) })
	if len(refused) > 0 {
		return exit{exitUsage, fmt.Errorf("nothing was published: running nodes would not follow %s (--force publishes it anyway): %w",
			name, errors.Join(refused...))}
	}
	return nil
}

// password returns the password of f.keys[i]. It is called only if the key is encrypted.
func (f *publishFlags) password(i int) (string, error) {
	file := ""
	if n := len(f.passwordFiles); n == len(f.keys) {
		file = f.passwordFiles[i]
	} else if n > 0 {
		file = f.passwordFiles[n-1]
	}
	if file != "" {
		data, err := assets.ReadKeyFile(file)
		return strings.TrimRight(string(data), "\r\n"), err
	}
	if secret, ok := os.LookupEnv("REKINDLE_SIGN_PASSWORD"); ok {
		return secret, nil
	}
	if !term.IsTerminal(int(os.Stdin.Fd())) {
		return "", errors.New("none given: use --password-file, or REKINDLE_SIGN_PASSWORD")
	}
	return askPassword("password of the signing key" + human.When(len(f.keys) > 1, " "+f.keys[i]) + ": ")
}
