package encryption

import (
	"encoding/json"
	"slices"
)

// Secret is a Secret as etcd has it.
type Secret struct{ Key, Value []byte }

// providerSettings has the name of a KMS provider, or the keys of another kind.
type providerSettings struct {
	Name string
	Keys []struct {
		Name   string
		Secret []byte
	}
}

// Opens reports whether the file decrypts a Secret, given its key and its value in etcd. Of a KMS provider only the name is compared.
// The formats are those of k8s.io/apiserver/pkg/storage/value/encrypt.
func (f *File) Opens(key, value []byte) bool {
	kind, name, sealed := split(value)
	if kind == "" {
		return slices.ContainsFunc(f.providersOf("secrets"), is("identity")) || f.providersOf("secrets") == nil
	}

	for _, p := range f.providersOf("secrets") {
		var settings providerSettings
		if json.Unmarshal(p[kind], &settings) != nil {
			continue
		}
		if kind == "kms" && settings.Name == name {
			return true
		}
		for _, k := range settings.Keys {
			if k.Name == name && unseal(kind, k.Secret, key, sealed) != nil {
				return true
			}
		}
	}
	return false
}

// Writer returns the provider that encrypts new Secrets, as ForeignProvider names it. It returns ""
// if they stay plain.
func (f *File) Writer() string {
	providers := f.providersOf("secrets")
	if len(providers) == 0 {
		return ""
	}

	for kind, raw := range providers[0] {
		var settings providerSettings
		switch {
		case json.Unmarshal(raw, &settings) != nil:
		case len(settings.Keys) > 0:
			return kind + ":" + settings.Keys[0].Name
		case settings.Name != "":
			return kind + ":" + settings.Name
		}
	}
	return ""
}

// Keeps reports whether the file gives each resource all the keys that an earlier file gives it.
func (f *File) Keeps(earlier *File) bool {
	kept := f.readers()
	return !slices.ContainsFunc(earlier.readers(), func(r reader) bool { return !slices.Contains(kept, r) })
}

// reader is a provider of one resource, or one of its keys.
type reader struct{ resource, kind, name, secret string }

func (f *File) readers() (all []reader) {
	for _, e := range f.Resources {
		for _, resource := range e.Resources {
			for _, p := range e.Providers {
				all = append(all, p.readers(resource)...)
			}
		}
	}
	return all
}

func (p provider) readers(resource string) (all []reader) {
	for kind, raw := range p {
		var settings providerSettings
		if json.Unmarshal(raw, &settings) != nil { // it reads nothing
			continue
		}

		all = append(all, reader{resource: resource, kind: kind, name: settings.Name})
		for _, k := range settings.Keys {
			all = append(all, reader{resource: resource, kind: kind, name: k.Name, secret: string(k.Secret)})
		}
	}
	return all
}
