package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/node"
	"rekindle/agent/pki"
	"rekindle/agent/store"
	"rekindle/operator/etcd/access"
	"rekindle/operator/etcd/admin"
	"rekindle/operator/etcd/clone"
	"rekindle/operator/history/past"
)

// cloning is one run of `rekindle etcd clone`.
type cloning struct {
	from, to         access.Remote
	cluster, backup  string
	noDeltas         bool
	at               momentFlag
	scratch          string
	options          access.Options
	out, err         io.Writer
	original, target store.Store
}

func etcdCloneCommand(shared *globalFlags) *cobra.Command {
	var c cloning
	command := &cobra.Command{
		Use:   "clone FROM TO",
		Short: "make a store for a rehearsal or a test cluster from a backup",
		Long: `Copies one backup of the store FROM into the unused store TO, as a cluster with another name, new CAs and a new
lineage. Its nodes cannot join, or be taken for, those of the original. FROM is only read.

Publish to TO first: the clone's name and its KMS keys are taken from that cluster.yaml, and settings that would lead to the
original are refused. The clone has the original's workloads and Secrets. See docs/guides/clone.md.`,
		Example: `  rekindle publish rehearsal s3://my-bucket/rehearsal
  rekindle etcd clone s3://my-bucket/prod s3://my-bucket/rehearsal --cluster rehearsal`,
		Args: cobra.ExactArgs(2),
		RunE: func(command *cobra.Command, args []string) error {
			c.from.Store = args[0]
			c.to = access.Remote{Store: args[1], Region: cmp.Or(c.to.Region, c.from.Region), Endpoint: c.from.Endpoint, PathStyle: c.from.PathStyle}
			c.options, c.out = shared.options(command.ErrOrStderr()), command.OutOrStdout()
			c.err = command.ErrOrStderr()
			if c.at.given() && (command.Flag("backup").Changed || c.noDeltas) {
				return errAtAndBackup
			}
			return c.run(command.Context())
		},
	}

	set := command.Flags()
	s3Flags(set, &c.from, "")
	set.StringVar(&c.to.Region, "to-region", "", "the region of TO's bucket (default: that of FROM)")
	set.StringVar(&c.cluster, "cluster", "", "the clone's name (default: from TO's cluster.yaml)")
	set.StringVar(&c.backup, "backup", admin.Newest, "the backup, as \"rekindle etcd list\" names it")
	set.Var(&c.at, "at", atUsage)
	set.StringVar(&c.scratch, "scratch", "", "with --at: "+scratchUsage)
	set.BoolVar(&c.noDeltas, "no-deltas", false, "clone only the snapshot, without the deltas")
	return command
}

func (c *cloning) run(ctx context.Context) (err error) {
	if c.original, _, err = c.from.Open(ctx, c.from.AWS(c.options)); err != nil {
		return err
	}
	source := &admin.Operator{Store: c.original, Cluster: "main", Logger: c.options.Logger}
	state, err := source.Inspect(ctx)
	if err != nil {
		return err
	}
	if c.at.given() {
		d := &etcdContext{access.Etcd{
			Access: &access.Access{Place: c.from.Store, Store: c.original}, StoreState: state, Operator: source, Out: c.out, Err: c.err,
		}}
		return d.withPast(ctx, c.scratch, func(p *past.Past) error { return c.clonePoint(ctx, d, p) })
	}
	entry, err := state.Choose(c.backup)
	if err == nil && !entry.Complete {
		err = fmt.Errorf("backup %s is not complete; see `rekindle etcd list`", entry.ID)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", c.from.Store, err)
	}
	if c.noDeltas {
		entry.Deltas = nil
	}

	record, err := c.write(ctx, entry, func(target *admin.Operator) error { return target.CopyBackup(ctx, c.original, entry) })
	if err != nil {
		return fmt.Errorf("%s: %w", c.to.Store, err)
	}

	reach := source.Reach(ctx, entry)
	c.report(ctx, record, fmt.Sprintf("backup %s with %s, up to revision %d, written %s",
		entry.ID, admin.Count(reach.Deltas, "delta"), reach.Revision, admin.Age(time.Now(), reach.Until)))
	return nil
}

// clonePoint gives the clone a backup of the state at --at.
func (c *cloning) clonePoint(ctx context.Context, d *etcdContext, p *past.Past) error {
	point, err := d.explainPoint(ctx, p, c.at.Moment)
	if err != nil {
		return err
	}
	bases, err := p.History.Bases(ctx, point.Revision)
	if err != nil {
		return err
	}

	record, err := c.write(ctx, backup.Entry{Generation: bases[0].Generation, Revision: point.Revision}, func(target *admin.Operator) error {
		_, err := p.SaveBackup(ctx, point.Revision, target.Store)
		return err
	})
	if err != nil {
		return fmt.Errorf("%s: %w", c.to.Store, err)
	}
	c.report(ctx, record, point.String())
	return nil
}

func (c *cloning) report(ctx context.Context, record *etcd.Lineage, restores string) {
	fmt.Fprintf(c.out, "%s is the cluster %s: %s\n", c.to.Store, c.cluster, admin.Title(record))
	fmt.Fprintf(c.out, "Its first master restores %s.\n", restores)
	fmt.Fprintf(c.out, "Launch its nodes with the tag rekindle:cluster=%s, and with roles of their own: see `rekindle iam`.\n", c.cluster)
	if _, _, err := c.target.Get(ctx, node.ClusterFile); err != nil {
		fmt.Fprintln(c.out, "It has no cluster.yaml, so no settings were checked. Publish none that lead to the original: see docs/guides/clone.md.")
	}
	fmt.Fprintln(c.out, "It leaves out the original's PersistentVolumes, and the Services and Ingresses that have a load balancer in AWS.")
	fmt.Fprintln(c.out, "The original's workloads start on its minions, with their Secrets. Keep them from what the original uses.")
}

// write checks the target, and gives it authorities and the backup.
func (c *cloning) write(ctx context.Context, entry backup.Entry, storeBackup func(target *admin.Operator) error) (*etcd.Lineage, error) {
	cfg, caStore, err := c.openTarget(ctx)
	if err != nil {
		return nil, err
	}
	target := &admin.Operator{Store: c.target, Cluster: "main", Logger: c.options.Logger}
	if err := target.CheckUnused(ctx, entry); err != nil {
		return nil, err
	}
	pair := clone.Pair{Original: c.original, Target: c.target, From: c.from.Store, Cluster: c.cluster}
	if err := pair.CheckApart(ctx, cfg); err != nil {
		return nil, err
	}

	for _, name := range pki.Names {
		if _, external := cfg.PKI.Authorities[name]; external {
			continue
		}
		if _, _, err := ensureCA(ctx, caStore, name); err != nil {
			return nil, err
		}
	}
	if err := storeBackup(target); err != nil {
		return nil, err
	}
	return target.Clone(ctx, c.original, store.Name(c.to.Store), entry, etcd.Origin{Store: store.Name(c.from.Store)})
}

// openTarget opens TO with the KMS keys of its configuration, and settles the clone's name.
func (c *cloning) openTarget(ctx context.Context) (*config.Config, *pki.CAStore, error) {
	target, clients, err := c.to.Open(ctx, c.to.AWS(c.options))
	if err != nil {
		return nil, nil, err
	}
	cfg, err := access.PublishedConfig(ctx, target)
	if err != nil {
		return nil, nil, err
	}

	c.target, c.cluster = target, cmp.Or(c.cluster, cfg.Cluster)
	if c.cluster == "" {
		return nil, nil, incomplete("the clone has no name: give --cluster NAME, or publish a cluster.yaml that sets `cluster`")
	}
	if named, problems := config.Load(config.Layer{Name: "--cluster", Data: fmt.Appendf(nil, "cluster: %q", c.cluster)}); named == nil {
		return nil, nil, exit{exitUsage, problems}
	}
	if cfg.Cluster != "" && cfg.Cluster != c.cluster {
		return nil, nil, fmt.Errorf("its cluster.yaml is for the cluster %s: publish one with `cluster: %s`", cfg.Cluster, c.cluster)
	}

	if clients != nil {
		c.target, err = node.OpenRecords(c.to.Store, clients.S3(""), cfg)
	} else if cfg.PKI.Seal {
		clients, err = aws.New(ctx, c.to.AWS(c.options))
	}
	caStore := &pki.CAStore{
		Cluster: c.cluster, Instance: "rekindle etcd clone", Records: c.target, Algorithm: cfg.PKI.KeyAlgorithm,
		AuthorityLife: cfg.PKI.AuthorityLife, Logger: c.options.Logger,
	}
	if err == nil && cfg.PKI.Seal {
		caStore.Seal = &pki.Sealer{KeyID: cfg.PKI.KMSKey, Encrypt: clients.KMS().Encrypt, Decrypt: clients.KMS().Decrypt}
	}
	return cfg, caStore, err
}
