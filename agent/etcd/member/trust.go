package member

import (
	"context"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"slices"
	"strconv"
	"time"

	"rekindle/agent/plan"
)

// handshakeTimeout limits the test of a local member's certificates.
const handshakeTimeout = 5 * time.Second

// LockedOut reports whether a member on this node and the node's certificates no longer accept each other. etcd reads its authorities
// only when it starts, so this follows an expiry or a forced rotation. Open connections keep the member looking healthy, but it takes
// no new ones, and only its restart mends that.
func (m Local) LockedOut(ctx context.Context) bool {
	return slices.ContainsFunc(m.settings.Members, func(member plan.Etcd) bool { return isDistrust(m.handshake(ctx, member)) })
}

// handshake sends a request to the local member. With TLS 1.3, a refused client certificate shows only in the answer.
func (m *Members) handshake(ctx context.Context, member plan.Etcd) error {
	secure, err := m.etcdTLS(ctx, member)
	if err != nil || secure == nil {
		return err
	}

	url := "https://" + net.JoinHostPort(member.Address, strconv.Itoa(member.ClientPort)) + "/version"
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	client := http.Client{Timeout: handshakeTimeout, Transport: &http.Transport{TLSClientConfig: secure, DisableKeepAlives: true}}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	return response.Body.Close()
}

// isDistrust reports whether one end of a connection refused the other's certificate for its authority or its dates.
func isDistrust(err error) bool {
	_, unknown := errors.AsType[x509.UnknownAuthorityError](err)
	invalid, ok := errors.AsType[x509.CertificateInvalidError](err)
	if unknown || ok && invalid.Reason == x509.Expired {
		return true
	}

	alert, ok := errors.AsType[*net.OpError](err) // crypto/tls exports no type for an alert from the peer
	return ok && alert.Op == "remote error" && slices.Contains(certificateAlerts, alert.Err.Error())
}

// certificateAlerts are what a Go server sends for a client certificate that it does not trust. A client withholds one whose authority
// the server does not name.
var certificateAlerts = []string{
	"tls: unknown certificate authority", "tls: expired certificate", "tls: bad certificate", "tls: certificate required",
}
