package join

import (
	"errors"
	"io"
	"net/http"

	"sigs.k8s.io/json"

	"rekindle/agent/pki"
)

// Limits on the fields of a request body. Lengths are in bytes.
const (
	maxName     = 253 // a DNS name
	maxInstance = 64
	maxNonce    = 128
	maxRequests = 3
)

// readBody reads the entire request body, since the proof signs all of it.
func readBody(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	data, err := io.ReadAll(http.MaxBytesReader(w, r.Body, MaxBody))
	if tooLarge, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return nil, refuse(Malformed, "the body is larger than %d bytes", tooLarge.Limit)
	}
	if err != nil {
		return nil, refuse(Malformed, "body: %w", err)
	}
	return data, nil
}

// decode parses a body strictly. It rejects JSON that parsers could disagree on: duplicate keys, keys in the wrong case and trailing data.
func decode(data []byte) (Body, error) {
	var b Body
	strictErrs, err := json.UnmarshalStrict(data, &b)
	if err == nil && len(strictErrs) > 0 {
		err = strictErrs[0]
	}
	switch {
	case err != nil:
		return Body{}, refuse(Malformed, "body: %.200s", err)
	case b.Version != Protocol:
		return Body{}, refuse(Malformed, "protocol version %d, but this master speaks %d", b.Version, Protocol)
	case len(b.Cluster) > maxName, len(b.Node) > maxName, len(b.Instance) > maxInstance, len(b.Nonce) > maxNonce:
		return Body{}, refuse(Malformed, "a value is too long")
	case len(b.Requests) == 0, len(b.Requests) > maxRequests:
		return Body{}, refuse(Malformed, "%d requests, expected 1 to %d", len(b.Requests), maxRequests)
	}
	return b, nil
}

// validateRequests rejects unknown and duplicate certificate names.
func validateRequests(requests []Request) error {
	seen := map[string]bool{}
	for _, r := range requests {
		if _, ok := usages[r.Name]; !ok {
			return refuse(UnknownRequest, "request %.40q", r.Name)
		}
		if seen[r.Name] {
			return refuse(Malformed, "request %s twice", r.Name)
		}
		seen[r.Name] = true
	}
	return nil
}

// parseCSRs checks that each CSR is signed by its own key, that the key is strong enough, and that it requests only names.
func parseCSRs(requests []Request) ([]*pki.CSR, error) {
	csrs := make([]*pki.CSR, len(requests))
	for i, r := range requests {
		csr, err := pki.ParseCSR(r.CSR)
		if err != nil {
			return nil, refuse(BadCSR, "%s: %w", r.Name, err)
		}
		csrs[i] = csr
	}
	return csrs, nil
}
