package main

import (
	"context"
	"crypto/x509"
	"fmt"
	"net/netip"
	"time"

	"rekindle/agent/node/peer"
	"rekindle/agent/pki"
)

const cluster = "bench.example"

var anyPort = netip.MustParseAddrPort("127.0.0.1:0")

// master is an API server: a process, and its network namespace if it has one.
type master struct {
	name    string
	address netip.AddrPort
	order   order
	space   *namespace // nil means this process's namespace
	process *process
}

// newMaster starts a master. The caller must remove a non-nil master, even on error.
func newMaster(ctx context.Context, number int, silent bool, authority *pki.Authority) (*master, error) {
	m := &master{name: fmt.Sprintf("master-%d", number), address: anyPort}
	if silent {
		space, err := newNamespace(ctx, number)
		if err != nil {
			return nil, err
		}
		m.space, m.address = space, netip.AddrPortFrom(space.inside, 6443)
	}
	if err := m.certify(authority); err != nil {
		return m, err
	}
	return m, m.start(ctx)
}

// certify issues the master's serving certificate.
func (m *master) certify(authority *pki.Authority) error {
	key, err := pki.NewKey("ECDSA-P256")
	if err != nil {
		return err
	}
	spec := pki.Spec{Names: []string{peer.APIName(cluster)}, Usages: []string{pki.Server}, Life: time.Hour}
	leaf, err := pki.Issue(authority, spec, key.Public(), time.Now())
	if err != nil {
		return err
	}
	m.order.Certificate = leaf.Raw
	m.order.Key, err = x509.MarshalPKCS8PrivateKey(key)
	return err
}

// start starts the process. A restart reuses the previous address.
func (m *master) start(ctx context.Context) (err error) {
	m.order.Name, m.order.Listen = m.name, m.address.String()
	if m.process, err = startProcess(ctx, m.space, m.order); err != nil {
		return fmt.Errorf("%s: %w", m.name, err)
	}
	m.address = m.process.address
	return nil
}

// lose simulates the loss of the master by blackholing its traffic or killing its process.
func (m *master) lose() error {
	if m.space != nil {
		return m.space.silence()
	}
	m.process.kill()
	return nil
}

// counts returns how long after the loss new requests are still measured.
func (m *master) counts() time.Duration {
	if m.space != nil {
		return afterHole
	}
	return afterKill
}

// back undoes lose.
func (m *master) back(ctx context.Context) error {
	if m.space != nil {
		return m.space.restore(ctx)
	}
	return m.start(ctx)
}

func (m *master) remove() error {
	m.process.kill()
	if m.space != nil {
		return m.space.remove()
	}
	return nil
}
