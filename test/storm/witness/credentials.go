package witness

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"net"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// Credentials is a kubeconfig that its user replaces only when a rotation or its expiry requires that. The zero value has none.
type Credentials struct {
	ID     string // changes with Config
	Config *rest.Config

	trust   string // names the trusted authorities and the issuer
	renewAt time.Time
}

// Offer takes a kubeconfig with embedded certificates, if it is needed.
func (c *Credentials) Offer(kubeconfig []byte) error {
	config, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	if err != nil {
		return err
	}
	pair, err := tls.X509KeyPair(config.CertData, config.KeyData)
	if err != nil {
		return err
	}

	trust := fmt.Sprintf("%x %x", sha256.Sum256(config.CAData), pair.Leaf.AuthorityKeyId)
	if trust != c.trust || time.Now().After(c.renewAt) {
		*c = Credentials{ID: fmt.Sprint(trust, pair.Leaf.SerialNumber), Config: config, trust: trust, renewAt: pair.Leaf.NotAfter.Add(-time.Minute)}
	}
	return nil
}

// dialLimit is client-go's, which it does not apply to a configuration's own Dial. The kernel would try a dead address for two minutes.
const dialLimit = 30 * time.Second

// To returns the configuration for an API server's address.
func (c *Credentials) To(address string, dial Dial) *rest.Config {
	config := rest.CopyConfig(c.Config)
	config.Host, config.ServerName = "https://"+address, "kubernetes.default.svc"
	config.Dial = func(ctx context.Context, network, to string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, dialLimit)
		defer cancel()
		return dial(ctx, network, to)
	}
	return config
}
