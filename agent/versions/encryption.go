package versions

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/store"
)

// restrictKeys changes the configured keys so that every API server can read every Secret. A key stays while Secrets may use it, and nothing
// is encrypted until all API servers run the KMS plugin.
func (r Record) restrictKeys(k *config.Kubernetes, n Node) (refused []error) {
	keys := slices.Clone(k.EncryptionKeys)
	switch {
	case r.storeDown && n.Ran.Encryption != "":
		keys = r.currentKeys(n)
	case n.KeyError != nil:
		keys, refused = r.currentKeys(n), []error{n.KeyError}
	}
	for _, used := range r.EncryptionKeys {
		if slices.Contains(keys, used) {
			continue
		}
		if len(keys) == 0 {
			keys = []string{config.Unencrypted}
		}
		keys = append(keys, used)
		refused = append(refused, fmt.Errorf("kubernetes.encryptionKeys: Secrets may still be encrypted with %s: list it after the new key (or after %s) "+
			"until the masters have rewritten them", used, config.Unencrypted))
	}
	switch {
	case len(keys) == 0:
	case keys[0] == config.Unencrypted:
		// An API server decrypts nothing until its plugin's key has worked once, so the plugin gets a key that is in use.
		keys = distinct(slices.Concat(keys[:1], r.EncryptionKeys, keys[1:]))
	case r.lacksPlugin(n):
		keys = append([]string{config.Unencrypted}, keys...)
	}
	k.EncryptionKeys = keys
	return refused
}

// currentKeys returns the value of kubernetes.encryptionKeys that changes nothing in the cluster.
func (r Record) currentKeys(n Node) []string {
	if len(r.EncryptionKeys) == 0 {
		return nil
	}
	first := cmp.Or(r.Servers[n.Instance].Encryption, r.EncryptionKeys[0])
	return distinct(append([]string{first}, r.EncryptionKeys...))
}

func distinct(keys []string) (once []string) {
	for _, key := range keys {
		if !slices.Contains(once, key) {
			once = append(once, key)
		}
	}
	return once
}

// lacksPlugin reports whether another API server may be unable to read encrypted Secrets.
func (r Record) lacksPlugin(n Node) bool {
	if r.storeDown {
		return n.Ran.Encryption == ""
	}
	if n.Moving {
		return true
	}
	for instance, s := range r.APIServers() {
		if instance != n.Instance && s.Encryption == "" {
			return true
		}
	}
	return false
}

// APIServers returns the nodes that have recently reported an API server, by instance.
func (r Record) APIServers() map[string]Server {
	all := maps.Clone(r.Servers)
	maps.DeleteFunc(all, func(_ string, s Server) bool { return s.Kubernetes == "" || time.Since(s.Seen) >= maxAge })
	return all
}

// NewKey returns the key that a configuration encrypts with, unless the record lists it already. A master has to test and reserve that key first.
func (r Record) NewKey(k config.Kubernetes) string {
	keys := k.EncryptionKeys
	if r.storeDown || len(keys) == 0 || keys[0] == config.Unencrypted || slices.Contains(r.EncryptionKeys, keys[0]) {
		return ""
	}
	return keys[0]
}

// ReserveKey records that Secrets may be encrypted with a key. Masters call it before their API server gets the key, so neither a publication nor
// a rollback can drop a key that a Secret needs.
func ReserveKey(ctx context.Context, records store.Records, key string) error {
	return change(ctx, records, func(r *Record) bool { return r.reserve(key) })
}

func (r *Record) reserve(key string) (added bool) {
	if key == "" || key == config.Unencrypted || slices.Contains(r.EncryptionKeys, key) {
		return false
	}
	r.EncryptionKeys = append([]string{key}, r.EncryptionKeys...)
	return true
}

// UpdateKeys records the result of a scan of all Secrets: it adds the keys that were found and drops the unused ones. A key that an API server
// encrypts with stays.
func UpdateKeys(ctx context.Context, records store.Records, found, unused []string) error {
	return change(ctx, records, func(r *Record) bool {
		was := r.EncryptionKeys
		servers := slices.Collect(maps.Values(r.APIServers()))
		r.EncryptionKeys = slices.DeleteFunc(distinct(slices.Concat(was, found)), func(key string) bool {
			return slices.Contains(unused, key) && !slices.ContainsFunc(servers, func(s Server) bool { return s.Encryption == key })
		})
		return !slices.Equal(was, r.EncryptionKeys)
	})
}
