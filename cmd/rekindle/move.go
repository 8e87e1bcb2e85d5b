package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"rekindle/agent/apply/refs"
	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/pki"
	"rekindle/agent/plan/encryption"
	"rekindle/agent/versions"
	"rekindle/operator/directory"
	"rekindle/operator/etcd/access"
	"rekindle/operator/etcd/admin"
	"rekindle/operator/move"
)

// moveTimeout bounds each look at the cluster, and each change of its members.
const moveTimeout = 3 * time.Minute

// moveFlags are the flags of the commands that reach a living cluster from the operator's machine.
type moveFlags struct {
	shared  *globalFlags
	at      access.Remote
	configs []string
	members []string
}

func moveCommand(shared *globalFlags) *cobra.Command {
	command := &cobra.Command{
		Use:   "move",
		Short: "follow and steer the move of a living kOps or kubeadm cluster",
		Long: `These commands talk to etcd and the API server, with certificates that they sign with the store's CAs. Run them
where the masters' ports can be reached, such as on an old master. See docs/guides/move-in.md.`,
	}
	for _, build := range []func(*moveFlags) *cobra.Command{moveStatusCommand, moveRetireCommand, moveBackCommand} {
		flags := &moveFlags{shared: shared}
		subcommand := build(flags)
		s3Flags(subcommand.Flags(), &flags.at, "")
		flags.addConfig(subcommand.Flags())
		command.AddCommand(subcommand)
	}
	return command
}

func (f *moveFlags) addConfig(set *pflag.FlagSet) {
	set.StringArrayVar(&f.configs, "config", nil, "overrides the published cluster.yaml, as the masters' user-data does; can be repeated")
}

// moveContext is a store that a cluster moves into.
type moveContext struct {
	move.Facts
	state    admin.StoreState
	operator *admin.Operator
	etcd     move.Etcd
	logger   *slog.Logger
}

// open reads the store: the lineage, the newest publication, and the keys.
func (f *moveFlags) open(c *cobra.Command, place string) (*moveContext, error) {
	f.at.Store = place
	ctx, options := c.Context(), f.shared.options(c.ErrOrStderr())
	addresses, err := admin.ParseAddresses(f.members)
	if err != nil {
		return nil, exit{exitUsage, err}
	}
	opened, clients, err := f.at.Open(ctx, f.at.AWS(options))
	if err != nil {
		return nil, err
	}

	m := &moveContext{operator: &admin.Operator{Store: opened, Cluster: "main", Logger: options.Logger}, logger: options.Logger}
	if err := m.refresh(ctx); err != nil {
		return nil, err
	}
	caStore, reader := &pki.CAStore{Records: opened}, &refs.Reader{Records: opened}
	if clients != nil {
		caStore.Seal = &pki.Sealer{Encrypt: clients.KMS().Encrypt, Decrypt: clients.KMS().Decrypt}
		reader.S3, reader.Parameter = func() *s3.Client { return clients.S3("") }, clients.SSM().GetParameter
	}
	if err := f.readPublication(c, &m.Ours, reader.S3); err != nil {
		return nil, err
	}
	if err := m.readKeys(ctx, caStore, reader); err != nil {
		return nil, err
	}
	m.etcd = move.Etcd{Authority: m.Ours.Authorities[pki.Etcd], Addresses: addresses}
	return m, nil
}

func (m *moveContext) refresh(ctx context.Context) (err error) {
	if m.state, err = m.operator.Inspect(ctx); err != nil {
		return err
	}
	if m.state.Unknown != nil {
		return fmt.Errorf("the lineage cannot be read: %w", m.state.Unknown)
	}

	runs, err := versions.Read(ctx, m.operator.Store)
	m.Record, m.Backups, m.MovedIn = m.state.Record, m.state.Backups.Entries, runs.MovedIn
	m.BeginsEmpty = m.Record.IsUnclaimed()
	if m.BeginsEmpty { // a move can still replace it
		m.Record = nil
	}
	return err
}

// readPublication plans a master from the newest publication, if there is one.
func (f *moveFlags) readPublication(c *cobra.Command, ours *move.Ours, client func() *s3.Client) error {
	overrides, problems, err := readLayers(c.InOrStdin(), f.configs)
	if err = errors.Join(err, problems.Err()); err != nil {
		return exit{exitUsage, err}
	}
	target, err := assets.ParseTarget(f.at.Store, func(string) *s3.Client { return client() })
	if err != nil {
		return err
	}
	cache, err := os.MkdirTemp("", "rekindle-move-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(cache)

	content, publication, err := readNewest(c.Context(), target, cache)
	if err != nil || publication.ID == "" {
		return err
	}
	content.Overrides = overrides
	master := directory.Kind{Role: "master", Arch: content.Arches()[0]}
	in, err := content.Input(master)
	if err == nil {
		ours.Config = &in.Config
		ours.Plan, err = content.Plan(master)
	}
	if err != nil {
		return fmt.Errorf("the publication makes no master: %w", err)
	}
	return nil
}

func (m *moveContext) readKeys(ctx context.Context, caStore *pki.CAStore, reader *refs.Reader) error {
	cfg := m.Ours.Config
	if cfg == nil {
		cfg = config.Default()
	}

	m.Ours.Authorities = map[string]*pki.Authority{}
	for _, name := range pki.Names {
		a, _, err := caStore.Signer(ctx, name)
		if _, elsewhere := cfg.PKI.Authorities[name]; elsewhere {
			a, err = (&pki.ExternalSource{Refs: cfg.PKI.Authorities, Read: reader.Read}).Private(ctx, name)
		}
		if errors.Is(err, pki.ErrAbsent) {
			continue
		}
		if err != nil {
			return err
		}
		m.Ours.Authorities[name] = a
	}

	if ref := string(cfg.Kubernetes.EncryptionConfig); ref != "" {
		data, err := reader.Read(ctx, ref)
		if err == nil {
			m.Ours.Encryption, err = encryption.Parse(data)
		}
		m.Ours.EncryptionError = err
	}
	return nil
}

// object prints objections, and fails unless there are none or force is set.
func object(c *cobra.Command, objections []admin.Objection, force bool) error {
	for _, o := range objections {
		fmt.Fprintf(c.OutOrStdout(), "OBJECTION: %s.\n  Instead: %s.\n", o.Why, o.Remedy)
	}
	if len(objections) > 0 && !force {
		return errors.New("nothing was done because of the objections above; --force overrides them")
	}
	return nil
}
