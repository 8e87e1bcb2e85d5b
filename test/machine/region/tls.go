package region

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/pem"
	"io"
	"net"
	"time"

	"rekindle/agent/pki"
)

// Trusted is the path of the region's CA certificate on instances. Go trusts every file in that directory.
const Trusted = "/etc/ssl/certs/rekindle-region.pem"

// secure serves TLS on port 443 of each address, as AWS does, and forwards to the plain port behind it. It returns the CA certificate that
// instances must trust. The certificate is also for names.
func secure(ctx context.Context, names []string, behind map[string]string) (authority string, err error) {
	const life = 365 * 24 * time.Hour // somebody may leave a cluster running
	ca, err := pki.New(pki.Kubernetes, "ECDSA-P256", life, time.Now())
	if err != nil {
		return "", err
	}
	key, err := pki.NewKey("ECDSA-P256")
	if err != nil {
		return "", err
	}
	spec := pki.Spec{Usages: []string{pki.Server}, Life: life, Names: names}
	for host := range behind {
		spec.Names = append(spec.Names, host)
	}
	leaf, err := pki.Issue(ca, spec, key.Public(), time.Now())
	if err != nil {
		return "", err
	}
	config := &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{leaf.Raw}, PrivateKey: key}}}
	for host, plain := range behind {
		l, err := tls.Listen("tcp", net.JoinHostPort(host, "443"), config)
		if err != nil {
			return "", err
		}
		context.AfterFunc(ctx, func() { _ = l.Close() })
		go func() {
			for {
				conn, err := l.Accept()
				if err != nil {
					return // ctx has ended
				}
				go carry(conn, plain)
			}
		}()
	}
	var trust bytes.Buffer
	err = pem.Encode(&trust, &pem.Block{Type: "CERTIFICATE", Bytes: ca.Certificates[0].Raw})
	return trust.String(), err
}

// carry proxies a connection until either side closes.
func carry(conn net.Conn, plain string) {
	defer conn.Close()
	back, err := net.Dial("tcp", plain)
	if err != nil {
		return
	}
	defer back.Close()
	ended := make(chan struct{}, 2)
	for _, way := range [][2]net.Conn{{conn, back}, {back, conn}} {
		go func() {
			_, _ = io.Copy(way[0], way[1])
			ended <- struct{}{}
		}()
	}
	<-ended
}
