// Command rekindle is the node agent: it turns an instance with a few bytes of user-data into a working node of a
// Kubernetes cluster, and keeps it working.
//
// Each command has its own file, with only flags and wiring. To add a command, add a file here, an entry in root, and
// test/scripts/<command>.txtar. Then run `make golden`, which writes its help into docs/reference/commands.md.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/debug"
	"syscall"

	"github.com/spf13/cobra"

	"rekindle/agent/assets"
	"rekindle/agent/aws"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/pki"
	"rekindle/internal/human"
	"rekindle/internal/log"
	"rekindle/internal/secret"
	"rekindle/operator/etcd/access"
	"rekindle/operator/etcd/failover"
)

// version is set by the Makefile. Other builds take it from Go's build information.
var version = "unknown"

// The exit codes, as documented in docs/reference/commands.md.
const (
	exitFailed = 1
	exitUsage  = 2 // a bad command line or a bad file
	exitNotYet = 3 // not yet ready, or degraded

	exitClosedPipe = 128 + 13 // as a shell reports SIGPIPE
)

// exit is an error with a specific process exit code. err is nil if there is nothing more to print.
type exit struct {
	code int
	err  error
}

func (e exit) Error() string {
	if e.err == nil {
		return fmt.Sprintf("exit code %d", e.code)
	}
	return e.err.Error()
}

func (e exit) Unwrap() error { return e.err }

// exitCodeUnless returns 0 if the condition holds, and code otherwise.
func exitCodeUnless(healthy bool, code int) int {
	if healthy {
		return 0
	}
	return code
}

func main() {
	if info, ok := debug.ReadBuildInfo(); ok && version == "unknown" {
		version = commit(info.Settings)
	}
	ctx, cancel := context.WithCancelCause(withSignals())
	keyboard = interruptible{ctx: ctx, from: os.Stdin}
	out := &stdout{file: os.Stdout, closed: cancel}
	command := withHidden(root(out, os.Stderr))
	command.SetIn(keyboard)

	ran, err := command.ExecuteContextC(ctx)
	if errors.Is(out.err, syscall.EPIPE) {
		os.Exit(exitClosedPipe)
	}
	if err != nil && ran.Context() != nil && errors.Is(context.Cause(ran.Context()), aws.ErrGivenUp) {
		err = withCause(err, context.Cause(ran.Context()))
	}
	os.Exit(code(os.Stderr, cmp.Or(out.err, err)))
}

// withCause returns why a command was given up. The command's own error may only say "context canceled", and is kept if it tells of a
// change that was made.
func withCause(err, cause error) error {
	if errors.Is(err, assets.ErrIsOut) {
		return fmt.Errorf("%w; %w", err, cause)
	}
	return cause
}

// code prints err, unless it was already reported, and returns its exit code.
func code(stderr io.Writer, err error) int {
	if err == nil {
		return 0
	}
	var coded exit
	if errors.As(err, &coded) {
		if coded.err != nil {
			_, _ = fmt.Fprintln(stderr, "rekindle:", human.Message(secret.Mask(coded.err.Error())))
		}
		return coded.code
	}
	_, _ = fmt.Fprintln(stderr, "rekindle:", human.Message(secret.Mask(err.Error())))
	switch {
	case errors.Is(err, access.ErrNoStore):
		return exitUsage
	case errors.Is(err, pki.ErrTooEarly), errors.Is(err, backup.ErrNotNow), errors.Is(err, failover.ErrUnfenced):
		return exitNotYet
	}
	return exitFailed
}

// globalFlags are the flags shared by all commands.
type globalFlags struct {
	root    string
	format  log.Format
	verbose bool
}

// path resolves a node path against --root.
func (c *globalFlags) path(p string) string { return filepath.Join(c.root, p) }

// options returns what the operator's packages need to know about this run.
func (c *globalFlags) options(stderr io.Writer) access.Options {
	return access.Options{Root: c.root, Version: version, Logger: c.logger(stderr)}
}

// logger returns a logger that writes to the journal if standard error is connected to it, and to stderr otherwise.
func (c *globalFlags) logger(stderr io.Writer) *slog.Logger {
	options := log.Options{Format: c.format, Level: slog.LevelInfo, Writer: stderr}
	if c.verbose {
		options.Level = slog.LevelDebug
	}
	if stderr == os.Stderr {
		options.Writer = nil // let log.New detect the journal
	}
	return log.New(options)
}

func root(stdout, stderr io.Writer) *cobra.Command {
	shared := new(globalFlags)
	command := &cobra.Command{
		Use:           "rekindle",
		Short:         "the node agent of self-managed Kubernetes clusters on EC2",
		Version:       versionLine(),
		SilenceUsage:  true,
		SilenceErrors: true,
		PersistentPreRun: func(c *cobra.Command, _ []string) {
			if !c.Hidden && c.Name() != "run" { // units have their own environment
				adoptAgentEnv(shared.path(agentEnvPath))
			}
			if givesUpOnStore(c) {
				c.SetContext(aws.Impatient(c.Context()))
			}
		},
	}
	command.SetVersionTemplate("{{ .Version }}\n")
	command.SetOut(stdout)
	command.SetErr(stderr)
	command.SetFlagErrorFunc(usageError)
	flags := command.PersistentFlags()
	flags.StringVar(&shared.root, "root", "/", "root of the node's file system; with a directory, the node is simulated below it")
	flags.Var(&shared.format, "log-format", "text or json (default: the journal, or text on a terminal)")
	flags.BoolVarP(&shared.verbose, "verbose", "v", false, "also log debug messages")
	addGroup(command, "Everyday work (a new cluster starts with init, then mirror, check and publish):",
		initCommand(), mirrorCommand(), checkCommand(), diffCommand(shared), publishCommand(shared), rolloutCommand(shared),
		statusCommand(shared), kubeconfigCommand(shared), doctorCommand(shared), supportCommand(shared), etcdCommand(shared), undeleteCommand(shared))
	addGroup(command, "More on a cluster's directory:",
		convertCommand(shared), imagesCommand(shared), planCommand(shared), renderCommand(), iamCommand(), bundleCommand(), schemaCommand())
	addGroup(command, "More on a running cluster:",
		historyCommand(shared), auditCommand(shared), pkiCommand(shared), gossipCommand(shared), moveCommand(shared), pruneCommand(shared))
	addGroup(command, "On a node:", append(nodeCommands(shared), timelineCommand(shared))...)
	command.AddCommand(versionCommand())
	return strict(withCompletions(withAnyStore(command)))
}

func addGroup(to *cobra.Command, title string, commands ...*cobra.Command) {
	to.AddGroup(&cobra.Group{ID: title, Title: title})
	for _, c := range commands {
		c.GroupID = title
	}
	to.AddCommand(commands...)
}

// Files that the agent writes and commands read.
const (
	statusPath   = "/run/rekindle/status.json"
	timelinePath = "/var/lib/rekindle/boot.json"
)
