package starter

import (
	"encoding/pem"
	"time"

	"k8s.io/client-go/util/keyutil"
	"sigs.k8s.io/yaml"

	"rekindle/agent/pki"
	"rekindle/internal/osfile"
)

const webhookValues = "values-webhook.yaml"

// webhookLife is that of the certificates that the chart would make.
const webhookLife = 10 * 365 * 24 * time.Hour

const webhookHeader = `# The certificate and private key with which the controller's webhook answers the API servers. They are valid for ten years.
# Without this file, the chart makes new ones in every publication. To renew them, delete it and repeat rekindle init --with.
`

// writeWebhookValues makes a certificate for a Service. Its authority's key is thrown away.
func writeWebhookValues(path, service string) error {
	const algorithm = "ECDSA-P256"
	authority, err := pki.New(pki.Kubernetes, algorithm, webhookLife, time.Now())
	if err != nil {
		return err
	}
	key, err := pki.NewKey(algorithm)
	if err != nil {
		return err
	}
	spec := pki.Spec{CommonName: service, Names: []string{service}, Usages: []string{pki.Server}, Life: webhookLife}
	leaf, err := pki.Issue(authority, spec, key.Public(), time.Now())
	if err != nil {
		return err
	}

	keyPEM, err := keyutil.MarshalPrivateKeyToPEM(key)
	if err != nil {
		return err
	}
	values, err := yaml.Marshal(map[string]any{"webhookTLS": map[string]string{
		"caCert": string(authority.CertificatePEM()),
		"cert":   string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: leaf.Raw})),
		"key":    string(keyPEM),
	}})
	if err != nil {
		return err
	}
	return osfile.WriteFile(path, append([]byte(webhookHeader), values...), 0o600, "")
}
