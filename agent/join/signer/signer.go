// Package signer runs the join server on a master.
package signer

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"time"

	"rekindle/agent/discovery"
	"rekindle/agent/facts"
	"rekindle/agent/join"
	"rekindle/agent/join/podidentity"
	"rekindle/agent/node"
	"rekindle/agent/pki"
	"rekindle/internal/sleep"
)

// signer signs certificates for joining nodes and publishes the master's address in the store.
type signer struct {
	*node.Base
	cloud    node.Cloud
	settings Settings
}

// The join server's certificate and key, as declared by the role.
const (
	joinCertPath = "/var/lib/rekindle/pki/join.crt"
	joinKeyPath  = "/var/lib/rekindle/pki/join.key"
)

// The delays after a failed and a successful announcement.
const (
	announceRetry    = time.Minute
	announceInterval = 30 * time.Minute
)

// Run serves joins and announces this master, until ctx ends.
func Run(ctx context.Context, b *node.Base, cloud node.Cloud, settings Settings) {
	s := &signer{Base: b, cloud: cloud, settings: settings}
	var announcing sync.WaitGroup
	announcing.Go(func() { s.announce(ctx) })
	s.run(ctx)
	announcing.Wait()
}

// Served reports whether this machine has served joins before. If so, the agent resumes immediately, so that joining nodes are not
// delayed by an apply that waits for the restart lock.
func Served(b *node.Base) bool {
	_, err := joinCertificate(b).get()
	return err == nil
}

// run serves joins until ctx is done. It retries on errors, such as a port in use.
func (s *signer) run(ctx context.Context) {
	for {
		err := s.serve(ctx)
		if ctx.Err() != nil {
			return
		}
		s.Recorder.JoinOff(err)
		s.Logger.Error("the join server is not running", "error", err)
		if sleep.About(ctx, node.RetryPause) != nil {
			return
		}
	}
}

// serve runs one server on all of the node's addresses, so that they share its limits.
func (s *signer) serve(ctx context.Context) error {
	sts, err := s.cloud.Clients.STSEndpoint(ctx)
	if err != nil {
		return err
	}
	public, err := s.cloud.Clients.PublicSTSEndpoint(ctx)
	if err != nil { // nodes can still join
		s.Logger.Warn("IAM authentication only accepts tokens signed for the masters' own STS endpoint", "error", err)
	}
	twin, _ := s.cloud.Clients.TwinSTSEndpoint(ctx) // without one, no node can use it either
	self, files := s.cloud.Instance, s.settings.Authority
	authority := &keyPair[*pki.Authority]{
		read: s.Host.Read, certificate: files.Path, key: files.Key,
		parse: func(certificates, key []byte) (*pki.Authority, error) {
			return pki.Parse(files.Name, certificates, key)
		},
	}
	serving, extra := joinCertificate(s.Base), map[string]http.Handler{}
	handler := podidentity.ForMaster(s.Base, s.cloud, s.settings.Pods, func(context.Context) ([]*x509.Certificate, error) {
		a, err := authority.get()
		if err != nil {
			return nil, err
		}
		return a.Certificates, nil
	})
	if handler != nil {
		extra[podidentity.Path], extra[podidentity.BatchPath] = handler, handler
	}
	server, err := join.NewServer(join.ServerOptions{
		Cluster: s.settings.Cluster, Account: self.AccountID, Partition: self.Partition, Region: self.Region,
		STS: sts, PublicSTS: public, TwinSTS: twin, HTTP: s.cloud.Clients.HTTPClient(),
		Instances: join.DescribeInstances(s.cloud.Clients.DescribeInstancesLimited, self.Region),
		Tags:      facts.ParseTags,
		Authority: func(context.Context) (*pki.Authority, error) { return authority.get() },
		Life:      s.settings.Life, IAMRoles: s.settings.Join.IAMRoles, Roles: s.settings.Join.Roles,
		IAMIdentities: s.settings.IAM, ExtraHandlers: extra,
		Observe: func(reason join.Reason, instance string, took time.Duration) {
			s.Metrics.Joined(string(reason), instance, took)
		},
		Logger: s.Logger,
	})
	if err != nil {
		return err
	}
	listeners, where, err := listen(ctx, s.settings.Addresses, s.settings.Join.Port)
	if err != nil {
		return fmt.Errorf("join server: %w", err)
	}
	s.Recorder.JoinServing(where)
	s.Metrics.JoinInFlight(server.InFlight)
	s.Logger.Info("signing certificates for nodes that join", "address", where)
	return server.Serve(ctx, listeners, func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return serving.get() })
}

// joinCertificate returns the join server's serving certificate.
func joinCertificate(b *node.Base) *keyPair[*tls.Certificate] {
	return &keyPair[*tls.Certificate]{
		read: b.Host.Read, certificate: joinCertPath, key: joinKeyPath,
		parse: func(certificate, key []byte) (*tls.Certificate, error) {
			pair, err := tls.X509KeyPair(certificate, key)
			return &pair, err
		},
	}
}

// listen listens at all addresses, or at none.
func listen(ctx context.Context, at []netip.Addr, port int) (all []net.Listener, where string, err error) {
	var texts []string
	for _, address := range at {
		text := netip.AddrPortFrom(address, uint16(port)).String()
		l, err := new(net.ListenConfig).Listen(ctx, "tcp", text)
		if err != nil {
			for _, l := range all {
				_ = l.Close() // never used
			}
			return nil, "", err
		}
		all, texts = append(all, l), append(texts, text)
	}
	return all, strings.Join(texts, ", "), nil
}

// announce periodically publishes this master's address in the store, to keep its seed fresh.
func (s *signer) announce(ctx context.Context) {
	self := discovery.Seed{Instance: s.cloud.Instance.ID, Addresses: s.settings.Addresses, JoinPort: s.settings.Join.Port, Signs: true}
	for next := announceInterval; ; next = announceInterval {
		if err := discovery.Announce(ctx, s.cloud.Records, self); err != nil && ctx.Err() == nil {
			s.Logger.Warn("this master could not announce itself; new nodes find it only by discovery.masters", "error", err)
			next = announceRetry
		}
		if sleep.About(ctx, next) != nil {
			return
		}
	}
}
