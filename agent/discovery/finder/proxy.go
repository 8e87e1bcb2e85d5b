package finder

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/netip"

	"rekindle/agent/discovery/apiproxy"
	"rekindle/agent/kube"
	"rekindle/agent/node"
	"rekindle/agent/node/peer"
	"rekindle/internal/sleep"
)

// serveProxy runs the API proxy until ctx ends. It retries if the port is in use.
func (f *finder) serveProxy(ctx context.Context) {
	for {
		listeners, err := apiproxy.Listeners(ctx, "api", f.listen)
		if err == nil {
			f.Recorder.APIProxyOff(nil)
			err = f.proxy.Run(ctx, listeners...)
		}
		if ctx.Err() != nil {
			return
		}
		f.Recorder.APIProxyOff(err)
		f.Logger.Error("the API servers cannot be reached through this node's proxy", "listen", f.listen, "error", err)
		if sleep.For(ctx, node.RetryPause) != nil {
			return
		}
	}
}

// apiRoots returns the CAs of the API servers, or nil if they are not available yet.
func (f *finder) apiRoots() *x509.CertPool {
	trusted, err := f.Host.Read(node.AuthorityFiles["kubernetes"])
	roots := x509.NewCertPool()
	if err != nil || !roots.AppendCertsFromPEM(trusted) {
		return nil
	}
	return roots
}

// apiIdentity returns this node's client certificate for the API servers, or nil if it has none yet.
func (f *finder) apiIdentity() *tls.Certificate {
	identity, err := kube.Identity(kube.Options{Root: f.Host.Root(), Kubeconfig: kube.NodeConfig})
	if err != nil {
		return nil
	}
	return identity
}

// backends returns the API servers of live peers.
func backends(all []peer.Status) []apiproxy.Backend {
	var list []apiproxy.Backend
	for _, p := range all {
		if p.IsLiveMaster() && p.APIPort != 0 {
			list = append(list, apiproxy.Backend{Instance: p.Instance, Health: p.API,
				Address: netip.AddrPortFrom(p.Addresses[0], uint16(p.APIPort))})
		}
	}
	return list
}
