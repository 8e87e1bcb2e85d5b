package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/pki"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/operator/etcd/access"
)

// pkiFlags are the flags shared by the `rekindle pki` subcommands that use a store.
type pkiFlags struct {
	shared                             *globalFlags
	at                                 access.Remote
	config, cluster, kmsKey, algorithm string
	seal                               bool
	opened                             store.Store    // set by openCAStore
	effective                          *config.Config // the effective configuration, set by openCAStore
}

func pkiCommand(shared *globalFlags) *cobra.Command {
	flags := &pkiFlags{shared: shared}
	command := &cobra.Command{
		Use:   "pki",
		Short: "manage the cluster's certificate authorities, and check the node's certificates",
		Long: `The cluster's CAs are kept in its store, under pki/private/ and pki/public/. The first master creates missing ones
automatically. See docs/explanations/certificates.md.

"init" and "import" need the cluster's name, from --cluster or --config. The other commands only check it against the
store.`,
	}
	for _, subcommand := range []*cobra.Command{
		pkiInitCommand(flags), pkiImportCommand(flags), pkiShowCommand(flags), pkiRotateCommand(flags), pkiSealCommand(flags),
		pkiPublishCommand(flags),
	} {
		set := subcommand.Flags()
		set.StringVar(&flags.config, "config", "", "cluster.yaml to take cluster, pki, aws.region and timeouts.resync from")
		set.StringVar(&flags.cluster, "cluster", "", "the cluster's name (default: from --config, or from the store)")
		s3Flags(set, &flags.at, "")
		set.StringVar(&flags.kmsKey, "kms-key", "", "KMS key that encrypts private keys in the bucket (pki.kmsKey)")
		set.BoolVar(&flags.seal, "seal", false, "also encrypt private keys before they leave this machine (pki.seal); needs --kms-key")
		set.StringVar(&flags.algorithm, "key-algorithm", "", "algorithm for new keys: "+strings.Join(pki.Algorithms, ", ")+" (default: pki.keyAlgorithm, or ECDSA-P256)")
		command.AddCommand(subcommand)
	}
	command.AddCommand(pkiCheckCommand(shared)) // checks this node, so it takes no store flags
	return command
}

// settings returns the effective configuration. Flags override the file, which overrides the defaults.
func (f *pkiFlags) settings() (*config.Config, error) {
	cfg := config.Default()
	if f.config != "" {
		f.config = configFile(f.config)
		data, err := os.ReadFile(f.config)
		if err != nil {
			return nil, exit{exitUsage, err}
		}
		loaded, problems := config.Load(config.Layer{Name: f.config, Data: data})
		if loaded == nil {
			return nil, exit{exitUsage, problems}
		}
		cfg = loaded
	}
	cfg.Cluster = cmp.Or(f.cluster, cfg.Cluster)
	cfg.AWS.Region = cmp.Or(f.at.Region, cfg.AWS.Region)
	cfg.PKI.KMSKey = cmp.Or(f.kmsKey, cfg.PKI.KMSKey)
	cfg.PKI.KeyAlgorithm = cmp.Or(f.algorithm, cfg.PKI.KeyAlgorithm)
	cfg.PKI.Seal = cfg.PKI.Seal || f.seal
	switch {
	case !slices.Contains(pki.Algorithms, cfg.PKI.KeyAlgorithm):
		return nil, exit{exitUsage, fmt.Errorf("--key-algorithm %q: use %s", cfg.PKI.KeyAlgorithm, strings.Join(pki.Algorithms, ", "))}
	case cfg.PKI.Seal && cfg.PKI.KMSKey == "":
		return nil, incomplete("--seal needs --kms-key")
	}
	return cfg, nil
}

// openCAStore opens the CA store at place.
func (f *pkiFlags) openCAStore(c *cobra.Command, place string) (*pki.CAStore, error) {
	cfg, err := f.settings()
	if err != nil {
		return nil, err
	}
	f.effective, f.at.Store, f.at.Region = cfg, place, cfg.AWS.Region
	common := f.shared.options(c.ErrOrStderr())
	var encrypted []store.S3Option
	if cfg.PKI.KMSKey != "" {
		encrypted = append(encrypted, store.EncryptUnder(storekey.Private, cfg.PKI.KMSKey))
	}
	records, clients, err := f.at.Open(c.Context(), f.at.AWS(common), encrypted...)
	if err == nil && clients == nil && cfg.PKI.KMSKey != "" { // a directory, with keys that KMS sealed
		clients, err = aws.New(c.Context(), f.at.AWS(common))
	}
	if err != nil {
		return nil, err
	}
	f.opened = records
	caStore := &pki.CAStore{
		Cluster: cfg.Cluster, Instance: "rekindle pki", Records: records, Algorithm: cfg.PKI.KeyAlgorithm,
		AuthorityLife: cfg.PKI.AuthorityLife, DedicatedEtcd: len(cfg.Etcd.Endpoints) > 0, Logger: common.Logger,
	}
	if clients != nil {
		caStore.Seal = &pki.Sealer{Encrypt: clients.KMS().Encrypt, Decrypt: clients.KMS().Decrypt}
	}
	if cfg.PKI.Seal {
		caStore.Seal.KeyID = cfg.PKI.KMSKey
	}
	return caStore, nil
}

// openCAStoreForCreate is like openCAStore, but requires a cluster name. It is for commands that create CAs.
func (f *pkiFlags) openCAStoreForCreate(c *cobra.Command, place string) (*pki.CAStore, error) {
	caStore, err := f.openCAStore(c, place)
	if err == nil && caStore.Cluster == "" {
		err = incomplete("the cluster's name is missing: give --cluster NAME, or --config with cluster.yaml")
	}
	return caStore, err
}

// selectCAs validates a list of CA names. An empty list selects all.
func selectCAs(only []string) ([]string, error) {
	if len(only) == 0 {
		return pki.Names, nil
	}
	for _, name := range only {
		if !slices.Contains(pki.Names, name) {
			return nil, exit{exitUsage, fmt.Errorf("--only %q: the CAs are %s", name, strings.Join(pki.Names, ", "))}
		}
	}
	return only, nil
}

// describeCA returns a CA's subject, expiry date and fingerprint on one line.
func describeCA(a *pki.Authority) string {
	if a.Name == pki.ServiceAccount {
		return "a key pair, sha256 " + a.Fingerprint()
	}
	signer := a.Certificates[0]
	return fmt.Sprintf("%s, until %s, sha256 %s", signer.Subject, signer.NotAfter.UTC().Format(time.DateOnly), a.Fingerprint())
}

// ensureCA returns the named CA, creating it if the store has none, and reports whether it did.
func ensureCA(ctx context.Context, caStore *pki.CAStore, name string) (a *pki.Authority, created bool, err error) {
	record, err := caStore.Record(ctx, name)
	if errors.Is(err, pki.ErrAbsent) {
		a, err = caStore.Private(ctx, name)
		return a, err == nil, err
	}
	if err != nil {
		return nil, false, err
	}
	if a, err = record.Authority(); err != nil {
		return nil, false, err
	}
	return a, false, caStore.Publish(ctx, a)
}
