// Package kops reads a cluster's directory in kOps' state store: its specs, keysets and secrets. It never writes there.
//
// The layout is that of kOps 1.36 (pkg/apis/kops/registry, upup/pkg/fi/vfs_castore.go and upup/pkg/fi/secrets).
package kops

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"testing/fstest"

	"sigs.k8s.io/yaml"

	"rekindle/agent/store"
)

// The objects of a cluster's directory.
const (
	Config         = "config"                 // the Cluster as the user wrote it
	Completed      = "cluster-completed.spec" // the same with all defaults
	InstanceGroups = "instancegroup"
	keysets        = "pki/private"
	encryptionKeys = "secrets/encryptionconfig"
)

// maxObjects limits a listing. A large cluster has a few hundred instance groups.
const maxObjects = 2000

// Fetch copies the specs of a cluster from a bucket into memory. With secrets, it copies the keysets and the keys of Secrets too.
func Fetch(ctx context.Context, records store.Records, secrets bool) (fs.FS, error) {
	keys, prefixes := []string{Config, Completed}, []string{InstanceGroups + "/"}
	if secrets {
		keys, prefixes = append(keys, encryptionKeys), append(prefixes, keysets+"/")
	}
	for _, prefix := range prefixes {
		listed, err := records.List(ctx, prefix, maxObjects+1)
		if err != nil {
			return nil, err
		}
		if len(listed) > maxObjects {
			return nil, fmt.Errorf("%s has more than %d objects: is this the directory of one kOps cluster?", prefix, maxObjects)
		}
		keys = append(keys, listed...)
	}

	files := fstest.MapFS{} // the only fs.FS in memory that the standard library has
	for _, key := range keys {
		if strings.HasPrefix(key, keysets) && !strings.HasSuffix(key, "/keyset.yaml") {
			continue
		}
		data, _, err := records.Get(ctx, key)
		if errors.Is(err, store.ErrAbsent) {
			continue
		}
		if err != nil {
			return nil, err
		}
		files[key] = &fstest.MapFile{Data: data}
	}
	if len(files) == 0 {
		return nil, errors.New("it has no kOps cluster: name the cluster's own directory, s3://STATE/CLUSTER")
	}
	return files, nil
}

// EncryptionConfig returns what `kops create secret encryptionconfig` has stored, or nil.
func EncryptionConfig(state fs.FS) ([]byte, error) {
	data, err := fs.ReadFile(state, encryptionKeys)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	var secret struct{ Data []byte }
	if json.Unmarshal(data, &secret) != nil || len(secret.Data) == 0 { // the error could quote a key
		return nil, fmt.Errorf("%s: not one of kOps' secrets: copy the object unchanged", encryptionKeys)
	}
	return secret.Data, nil
}

// PublishedKeys returns the object in which kOps publishes the keys of service account tokens for IRSA, or "".
func PublishedKeys(state fs.FS) string {
	var cluster struct {
		Spec struct {
			ServiceAccountIssuerDiscovery struct{ DiscoveryStore string }
		}
	}
	for _, name := range []string{Completed, Config} {
		data, err := fs.ReadFile(state, name)
		if err != nil || yaml.Unmarshal(data, &cluster) != nil {
			continue
		}
		if place := cluster.Spec.ServiceAccountIssuerDiscovery.DiscoveryStore; place != "" {
			return strings.TrimSuffix(place, "/") + "/openid/v1/jwks"
		}
	}
	return ""
}
