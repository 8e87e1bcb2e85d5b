// Package certs provides this node's CAs and certificates. Masters use the store, and other nodes request theirs from a master.
package certs

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"net/netip"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/service/kms"
	"golang.org/x/sync/singleflight"

	"rekindle/agent/apply"
	"rekindle/agent/discovery"
	"rekindle/agent/join"
	"rekindle/agent/node"
	"rekindle/agent/pki"
	"rekindle/agent/plan"
	"rekindle/agent/status"
	"rekindle/agent/status/metrics"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// New returns the node's certificate provider.
func New(b *node.Base, in *node.Inputs) *Certs {
	c := in.Config.PKI
	name, _ := in.Facts.Instance.NodeName(in.Config.Node.Name) // plan.Make rejects an invalid name
	caStore := &pki.CAStore{
		Cluster: in.Config.Cluster, Instance: in.Facts.Instance.ID, Records: in.Records,
		Algorithm: c.KeyAlgorithm, AuthorityLife: c.AuthorityLife,
		Seal: sealer(in), Evidence: evidence(b, in), DedicatedEtcd: len(in.Config.Etcd.Endpoints) > 0, Logger: b.Logger,
	}
	issuer := &pki.Issuer{
		Source: &pki.ExternalSource{Refs: c.Authorities, Read: in.Engine.Secrets.Read, Next: caStore},
		Join: &join.Client{
			Cluster: in.Config.Cluster, Instance: in.Facts.Instance.ID, Node: name,
			Masters: Masters(in.Records, in.Config.Discovery.Masters, in.Config.Join.Port),
			Prove:   in.Clients.ProveIdentity, Dial: dialFrom(in), Logger: b.Logger,
		},
		Read: b.Host.Read, Instance: in.Facts.Instance.ID, Algorithm: c.KeyAlgorithm, Timeout: in.Config.Timeouts.Join,
		Logger: b.Logger, Observe: func(authorities []status.Authority, certificates []status.Certificate) {
			b.Recorder.SetAuthorities(authorities)
			b.Recorder.SetCertificates(certificates)
		},
	}
	return &Certs{Issuer: issuer, recorder: b.Recorder, metrics: b.Metrics}
}

// dialFrom returns a dialer bound to the node's address if several nodes share a machine, and nil for the default otherwise. Masters
// check that a node connects from one of its instance's addresses.
func dialFrom(in *node.Inputs) func(ctx context.Context, network, address string) (net.Conn, error) {
	own := in.Facts.Instance.PrivateIPv4
	if !own.IsLoopback() {
		return nil
	}
	dialer := net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(own, 0))}
	return dialer.DialContext
}

// Certs adapts the issuer to apply.Certs. The status shows a warning for as long as a renewal fails.
type Certs struct {
	*pki.Issuer
	recorder *status.Recorder
	metrics  *metrics.Metrics

	// The last result. A plan that is reapplied to update its etcd configuration gets the same certificates both times.
	plan *plan.Plan
	held []apply.IssuedFile
}

// Ensure implements apply.Certs.
func (c *Certs) Ensure(ctx context.Context, p *plan.Plan, dry bool) ([]apply.IssuedFile, []string, error) {
	if p == c.plan && !dry {
		return c.held, nil, nil
	}
	held, warnings, err := c.Issuer.Ensure(ctx, p, dry)
	if !dry && err == nil {
		c.plan, c.held = p, held
		c.recorder.SetWarnings(reasons.CertificateNotRenewed, "", warnings...)
		c.metrics.Renewed(0, len(warnings))
	}
	return held, warnings, err
}

// sealer returns a Sealer that decrypts sealed CAs, and seals new ones if configured to.
func sealer(in *node.Inputs) *pki.Sealer {
	s := &pki.Sealer{
		Encrypt: func(ctx context.Context, input *kms.EncryptInput, options ...func(*kms.Options)) (*kms.EncryptOutput, error) {
			return in.Clients.KMS().Encrypt(ctx, input, options...)
		},
		Decrypt: func(ctx context.Context, input *kms.DecryptInput, options ...func(*kms.Options)) (*kms.DecryptOutput, error) {
			return in.Clients.KMS().Decrypt(ctx, input, options...)
		},
	}
	if in.Config.PKI.Seal {
		s.KeyID = in.Config.PKI.KMSKey
	}
	return s
}

// evidence returns a function that searches for signs that a CA missing from the store once existed. It checks this node's disk and the
// seeds, since masters announce themselves only after they have all their CAs.
func evidence(b *node.Base, in *node.Inputs) func(ctx context.Context, name string) (string, error) {
	var shared singleflight.Group // CAs are checked concurrently
	return func(ctx context.Context, name string) (string, error) {
		path := node.AuthorityFiles[name]
		_, err := b.Host.Read(path)
		if err == nil {
			return path + " of this node", nil
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
		if name == pki.Etcd {
			return "", nil // dedicated nodes create it, before there is a master
		}
		found, err, _ := shared.Do(storekey.Seeds, func() (any, error) { return discovery.Seeds(ctx, in.Records) })
		if seeds := found.([]discovery.Seed); err == nil && len(seeds) > 0 {
			return "master " + seeds[0].Instance + " of " + storekey.Seeds, nil
		}
		return "", err
	}
}

// Masters returns a function that lists join server addresses: the configured masters, and those that announced themselves.
func Masters(records store.Store, configured []string, joinPort int) func(ctx context.Context) ([]string, error) {
	return func(ctx context.Context) ([]string, error) {
		port := strconv.Itoa(joinPort)
		var all []string
		for _, master := range configured {
			host, _, err := net.SplitHostPort(master)
			if err != nil {
				host = master
			}
			all = append(all, net.JoinHostPort(host, port))
		}
		seeds, err := discovery.Seeds(ctx, records)
		if all = append(all, discovery.JoinAddresses(seeds)...); len(all) > 0 {
			return all, nil
		}
		return nil, err
	}
}
