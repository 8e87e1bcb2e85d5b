package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"os/user"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/spf13/cobra"

	"rekindle/agent/apply/refs"
	"rekindle/agent/aws"
	"rekindle/agent/discovery"
	"rekindle/agent/pki"
	"rekindle/operator/kubeconfig"
)

type kubeconfigFlags struct {
	pkiFlags
	user, server, file string
	groups             []string
	life               time.Duration
	session            []string // the AWS CLI's arguments for a tunnel; set by findServer
	iam, tunnel        bool
}

func kubeconfigCommand(shared *globalFlags) *cobra.Command {
	flags := kubeconfigFlags{pkiFlags: pkiFlags{shared: shared}}
	command := &cobra.Command{
		Use:   "kubeconfig STORE",
		Short: "give yourself access to the cluster with kubectl, without logging in to a master",
		Long: `Signs a certificate with the cluster's CA, which only administrators and masters can read from the store.
It finds a reachable master and prints a kubeconfig, or merges it into the file given with --to. The rest of that file is kept,
and another cluster's entry of the same name is renamed.

Without --user and --group, the certificate is an administrator's. With --user, it has only the groups that you give.

A certificate cannot be revoked, but its user and groups can lose their role bindings. system:masters needs no binding,
so a certificate has that group for at most 24 hours.`,
		Example: `  rekindle kubeconfig s3://my-bucket/prod --to ~/.kube/config
  rekindle kubeconfig s3://my-bucket/prod --user alice --group developers --life 30m > alice.conf
  rekindle kubeconfig s3://my-bucket/prod --iam > everybody.conf
  rekindle kubeconfig s3://my-bucket/prod --tunnel --to ~/.kube/config`,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			for _, name := range []string{"user", "group", "life"} {
				if flags.iam && c.Flags().Changed(name) {
					return exit{exitUsage, fmt.Errorf("--%s describes a certificate, and --iam creates none: set the user and groups in access.iam of cluster.yaml", name)}
				}
			}
			if err := flags.chooseGroups(c); err != nil {
				return exit{exitUsage, err}
			}
			if flags.tunnel && (flags.file == "" || flags.server != "") {
				return usageError(c, errors.New("--tunnel needs --to, and chooses the server itself"))
			}
			return flags.run(c, args[0])
		},
	}
	set := command.Flags()
	set.StringVar(&flags.user, "user", "", "name in the certificate, for RBAC and audit logs (default: your name on this machine)")
	set.StringSliceVar(&flags.groups, "group", nil, "groups in the certificate; system:masters may do everything (default: that, unless --user is given)")
	set.DurationVar(&flags.life, "life", 8*time.Hour, "how long the certificate is valid")
	set.BoolVar(&flags.iam, "iam", false, "create no certificate: kubectl proves the IAM identity of whoever runs it, with aws eks get-token")
	set.StringVar(&flags.server, "server", "", "the API server's address, used without checking it (default: the first master that answers)")
	set.BoolVar(&flags.tunnel, "tunnel", false, "reach a master through Session Manager, and hold that tunnel until Ctrl-C; it needs the AWS CLI")
	set.StringVar(&flags.file, "to", "", "add it to this kubeconfig instead of printing it, and make it the current context")
	set.StringVar(&flags.config, "config", "", "cluster.yaml, if it names an API endpoint or refers to a CA outside of the store")
	s3Flags(set, &flags.at, "")
	return command
}

const (
	administrators = "system:masters"
	// longestUnbound is the longest life of a certificate whose rights no deleted binding can end.
	longestUnbound = 24 * time.Hour
)

// chooseGroups gives only the caller an administrator's rights by default.
func (f *kubeconfigFlags) chooseGroups(c *cobra.Command) error {
	if !c.Flags().Changed("user") && !c.Flags().Changed("group") {
		f.groups = []string{administrators}
	}
	if f.life > longestUnbound && slices.Contains(f.groups, administrators) {
		return fmt.Errorf("a certificate in %s cannot be revoked without a new CA, so it lasts at most 24h: give --group admins instead, and run "+
			"`kubectl create clusterrolebinding admins --clusterrole cluster-admin --group admins`", administrators)
	}
	return nil
}

func (f *kubeconfigFlags) run(c *cobra.Command, place string) error {
	ctx := c.Context()
	caStore, err := f.openCAStore(c, place)
	if err != nil {
		return err
	}
	if f.user == "" {
		if f.user, err = currentUser(); err != nil {
			return err
		}
	}
	authority, cluster, err := f.signer(c, caStore)
	if err != nil {
		return err
	}
	entry := kubeconfig.Entry{Cluster: cluster, User: f.user, CA: authority.CertificatePEM()}
	entry.Notify = func(text string) { fmt.Fprintln(c.ErrOrStderr(), "note:", text) }
	var until time.Time
	entry.Certificate, entry.Key, until, err = pki.IssueUser(authority, f.user, f.groups, f.life, f.effective.PKI.KeyAlgorithm)
	if err != nil {
		return exit{exitUsage, err}
	}
	if entry.Server, err = f.findServer(ctx, caStore, entry); err != nil {
		return err
	}
	if f.iam {
		if err := f.useIAM(c, &entry); err != nil {
			return err
		}
	}
	if f.file != "" {
		err = entry.Write(f.file)
	} else {
		var content []byte
		if content, err = entry.Merge(nil); err == nil {
			_, err = c.OutOrStdout().Write(content)
		}
	}
	if err != nil {
		return err
	}

	who := fmt.Sprintf("you are %s, in %s, until %s", f.user, cmp.Or(strings.Join(f.groups, " and "), "no group"), until.UTC().Format("2006-01-02 15:04 MST"))
	if f.iam {
		who = "for everybody whose IAM role or user is in access.iam of cluster.yaml"
	}
	fmt.Fprintf(c.ErrOrStderr(), "cluster %s at %s: %s\n", cluster, entry.Server, who)
	if f.tunnel {
		return f.holdTunnel(c)
	}
	return nil
}

// holdTunnel runs the AWS CLI until the session ends.
func (f *kubeconfigFlags) holdTunnel(c *cobra.Command) error {
	if f.at.Region != "" {
		f.session = append(f.session, "--region", f.at.Region)
	}
	fmt.Fprintln(c.ErrOrStderr(), "use kubectl in another terminal; Ctrl-C closes the tunnel")

	session := exec.CommandContext(c.Context(), "aws", f.session...)
	session.Stdout, session.Stderr = c.ErrOrStderr(), c.ErrOrStderr()
	session.Cancel, session.WaitDelay = nil, time.Second // Ctrl-C reaches the session too, which then closes in order
	if err := session.Run(); err != nil && c.Context().Err() == nil {
		return fmt.Errorf("aws ssm start-session: %w: install the AWS CLI and its Session Manager plugin, and allow ssm:StartSession", err)
	}
	return nil
}

// useIAM switches the entry to IAM authentication. The certificate was only needed to find the server.
func (f *kubeconfigFlags) useIAM(c *cobra.Command, entry *kubeconfig.Entry) error {
	clients, err := aws.New(c.Context(), f.at.AWS(f.shared.options(c.ErrOrStderr())))
	if err != nil {
		return err
	}
	entry.User, entry.IAM, entry.Certificate, entry.Key = "iam", clients.Region(), nil, nil
	return nil
}

// signer returns the cluster's CA and name, from the store or from the location that --config specifies.
func (f *kubeconfigFlags) signer(c *cobra.Command, caStore *pki.CAStore) (*pki.Authority, string, error) {
	if _, elsewhere := f.effective.PKI.Authorities[pki.Kubernetes]; !elsewhere {
		return caStore.Signer(c.Context(), pki.Kubernetes)
	}
	clients, err := aws.New(c.Context(), f.at.AWS(f.shared.options(c.ErrOrStderr())))
	if err != nil {
		return nil, "", err
	}
	reader := &refs.Reader{Records: caStore.Records, S3: func() *s3.Client { return clients.S3("") }, Parameter: clients.SSM().GetParameter,
		Path: func(path string) (string, error) { return f.shared.path(path), nil }}
	authority, err := (&pki.ExternalSource{Refs: f.effective.PKI.Authorities, Read: reader.Read}).Private(c.Context(), pki.Kubernetes)
	return authority, f.effective.Cluster, err
}

// findServer returns the address of an API server that is reachable from this machine.
func (f *kubeconfigFlags) findServer(ctx context.Context, caStore *pki.CAStore, entry kubeconfig.Entry) (string, error) {
	if f.server != "" {
		server, err := kubeconfig.Server(f.server)
		if err != nil {
			return "", exit{exitUsage, err}
		}
		return server, nil
	}
	var servers []string
	if f.effective.Kubernetes.APIEndpoint != "" {
		servers = append(servers, f.effective.Kubernetes.APIEndpoint)
	}
	masters, err := discovery.Seeds(ctx, caStore.Records)
	if err != nil {
		return "", err
	}
	port := kubeconfig.Port(ctx, caStore.Records, f.effective)
	for _, master := range masters {
		for _, address := range master.Addresses {
			servers = append(servers, "https://"+net.JoinHostPort(address.String(), port))
		}
	}
	if len(servers) == 0 {
		return "", errors.New("no master has announced itself in the store yet: wait until the first one is READY, or give --server")
	}

	f.session = []string{"ssm", "start-session", "--target", latestInstance(masters), "--document-name", "AWS-StartPortForwardingSession",
		"--parameters", "portNumber=" + port + ",localPortNumber=6443"}
	if f.tunnel {
		return "https://127.0.0.1:6443", nil
	}
	server, err := entry.Reach(ctx, servers)
	if err != nil {
		return "", fmt.Errorf("%w\nno master answers from here. Run the command where the VPC can be reached, or add --tunnel, which runs:\n  aws %s",
			err, strings.Join(f.session, " "))
	}
	return server, nil
}

// latestInstance returns the instance ID of the master that announced itself last.
func latestInstance(masters []discovery.Seed) string {
	if len(masters) == 0 {
		return "INSTANCE"
	}
	return masters[0].Instance
}

// currentUser returns the local user name.
func currentUser() (string, error) {
	current, err := user.Current()
	if err != nil {
		return "", exit{exitUsage, fmt.Errorf("cannot determine your user name: give --user NAME (%w)", err)}
	}
	return current.Username, nil
}
