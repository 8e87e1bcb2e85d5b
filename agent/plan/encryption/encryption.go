// Package encryption reads an API server's EncryptionConfiguration that another tool has written, and adds the agent's KMS provider to it.
// The file has keys, so no error of this package quotes it.
//
// The format: https://kubernetes.io/docs/reference/config-api/apiserver-config.v1/#apiserver-config-k8s-io-v1-EncryptionConfiguration
package encryption

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"

	"sigs.k8s.io/yaml"
)

// File is an EncryptionConfiguration.
type File struct {
	APIVersion string  `json:"apiVersion"`
	Kind       string  `json:"kind"`
	Resources  []entry `json:"resources"`
}

// entry gives resources their providers. The first provider encrypts, and all decrypt.
type entry struct {
	Resources []string   `json:"resources"`
	Providers []provider `json:"providers"`
}

// provider has one field, named after its kind.
type provider map[string]json.RawMessage

// Parse reads a file as the API server would. It also accepts the names from before Kubernetes 1.13, which kOps' manual still shows.
func Parse(data []byte) (*File, error) {
	var f File
	if yaml.Unmarshal(data, &f) != nil || f.Kind != "EncryptionConfiguration" && f.Kind != "EncryptionConfig" {
		return nil, errors.New("not an EncryptionConfiguration: use the file that the API server's --encryption-provider-config names")
	}

	incomplete := func(e entry) bool { return len(e.Resources) == 0 || len(e.Providers) == 0 }
	if len(f.Resources) == 0 || slices.ContainsFunc(f.Resources, incomplete) {
		return nil, errors.New("the EncryptionConfiguration lacks resources or providers: copy the whole file")
	}
	return &f, nil
}

// The places of the agent's KMS provider among those for Secrets.
const (
	First = "first" // it encrypts new Secrets
	Last  = "last"  // it only decrypts
)

// kmsProvider equals the one in roles/master/rootfs/etc/kubernetes/encryption/config.yaml.tmpl.
const kmsProvider = `{"apiVersion": "v2", "name": "rekindle", "endpoint": "unix:///run/rekindle-kms/kms.sock", "timeout": "10s"}`

// WithKMS returns the file with the agent's KMS provider at a place. Other resources than Secrets keep their providers.
func WithKMS(data []byte, place string) ([]byte, error) {
	f, err := Parse(data)
	if err != nil {
		return nil, err
	}

	providers := slices.Clone(f.providersOf("secrets"))
	if !slices.ContainsFunc(providers, is("identity")) {
		providers = append(providers, provider{"identity": json.RawMessage("{}")})
	}
	if place == First {
		providers = slices.Insert(providers, 0, provider{"kms": json.RawMessage(kmsProvider)})
	} else {
		providers = append(providers, provider{"kms": json.RawMessage(kmsProvider)})
	}

	entries := []entry{{Resources: []string{"secrets"}, Providers: providers}}
	for _, e := range f.Resources {
		shared := e.covers("secrets")
		e.Resources = slices.DeleteFunc(e.Resources, func(name string) bool { return name == "secrets" })
		if len(e.Resources) == 0 {
			continue
		}
		if shared && slices.ContainsFunc(e.Providers, is("kms")) { // the API server refuses a KMS provider's name twice
			return nil, errors.New("the EncryptionConfiguration has one KMS provider for Secrets and other resources: give Secrets an entry of their own")
		}
		entries = append(entries, e)
	}
	f.Resources = entries
	return yaml.Marshal(f)
}

func is(kind string) func(provider) bool {
	return func(p provider) bool { _, has := p[kind]; return has }
}

func (e entry) covers(resource string) bool {
	return slices.ContainsFunc(e.Resources, func(name string) bool { return name == resource || name == "*." || name == "*.*" })
}

// providersOf returns the providers of a resource in the core group. Entries that name it add up, and a wildcard applies if none does.
func (f *File) providersOf(resource string) (all []provider) {
	for _, e := range f.Resources {
		if slices.Contains(e.Resources, resource) {
			all = append(all, e.Providers...)
		}
	}
	if at := slices.IndexFunc(f.Resources, func(e entry) bool { return e.covers(resource) }); all == nil && at >= 0 {
		return f.Resources[at].Providers
	}
	return all
}

// prefix begins every value that an API server has encrypted. The provider's kind, a version and the key's name follow, each with a colon.
const prefix = "k8s:enc:"

// ForeignProvider returns the provider that has encrypted a value in etcd, as KIND:KEY. It returns "" for a plain value, and for one of
// the agent's KMS provider.
func ForeignProvider(value []byte) string {
	kind, name, _ := split(value)
	if kind == "" || kind == "kms" && name == "rekindle" {
		return ""
	}
	return kind + ":" + name
}

func split(value []byte) (kind, name string, rest []byte) {
	after, encrypted := bytes.CutPrefix(value, []byte(prefix))
	if !encrypted {
		return "", "", value
	}

	parts := bytes.SplitN(after, []byte(":"), 4)
	if len(parts) < 4 {
		return "unknown", "", nil
	}
	return string(parts[0]), string(parts[2]), parts[3]
}
