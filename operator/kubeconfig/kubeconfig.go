// Package kubeconfig gives a user access to the cluster. It finds a reachable API server and writes the user's kubeconfig.
package kubeconfig

import (
	"bytes"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	api "k8s.io/client-go/tools/clientcmd/api/v1"
	"sigs.k8s.io/yaml"

	"rekindle/internal/osfile"
)

// Entry holds a user's access to one cluster. Its names include the cluster name, so that one file can hold several clusters.
type Entry struct {
	Cluster, User string
	Server        string // URL
	// CA, Certificate and Key are PEM.
	CA, Certificate, Key []byte
	// IAM is the masters' region. If set, kubectl authenticates with an IAM identity instead of the certificate.
	IAM string
	// Notify, if set, is told about changes to other entries of the file.
	Notify func(text string)
}

// authInfo returns the entry's credentials.
func (e Entry) authInfo() api.AuthInfo {
	if e.IAM == "" {
		return api.AuthInfo{ClientCertificateData: e.Certificate, ClientKeyData: e.Key}
	}
	return api.AuthInfo{Exec: &api.ExecConfig{
		APIVersion: "client.authentication.k8s.io/v1", InteractiveMode: api.IfAvailableExecInteractiveMode, // for MFA prompts
		Command: "aws", Args: []string{"--region", e.IAM, "--output", "json", "eks", "get-token", "--cluster-name", e.Cluster},
		Env:         []api.ExecEnvVar{{Name: "AWS_STS_REGIONAL_ENDPOINTS", Value: "regional"}}, // AWS CLI v1 defaults to the global endpoint
		InstallHint: "This cluster uses IAM authentication, which requires the AWS CLI: https://aws.amazon.com/cli/",
	}}
}

// maxSize limits the size of an existing kubeconfig. kubectl has no limit; a file with a thousand clusters is 5 MB.
const maxSize = 16 << 20

// Merge adds the entry to a kubeconfig, which may be empty, and makes it the current context. It replaces entries with the same names
// and preserves everything else.
func (e Entry) Merge(file []byte) ([]byte, error) {
	var c api.Config
	if err := yaml.UnmarshalStrict(bytes.TrimPrefix(file, []byte("\ufeff")), &c); err != nil {
		return nil, errors.New("invalid or unsupported kubeconfig: check it with `kubectl config view`, or write to another file")
	}
	user := e.User + "@" + e.Cluster
	e.setAside(&c, user)
	c.APIVersion, c.Kind, c.CurrentContext = "v1", "Config", user
	c.Clusters = upsert(c.Clusters, api.NamedCluster{Name: e.Cluster, Cluster: api.Cluster{Server: e.Server, CertificateAuthorityData: e.CA}},
		func(n api.NamedCluster) string { return n.Name })
	c.AuthInfos = upsert(c.AuthInfos, api.NamedAuthInfo{Name: user, AuthInfo: e.authInfo()},
		func(n api.NamedAuthInfo) string { return n.Name })
	context := api.NamedContext{Name: user, Context: api.Context{Cluster: e.Cluster, AuthInfo: user}}
	for _, old := range c.Contexts {
		if old.Name == user {
			context.Context.Namespace = old.Context.Namespace // set by `kubectl config set-context --current --namespace`
		}
	}
	c.Contexts = upsert(c.Contexts, context, func(n api.NamedContext) string { return n.Name })
	return yaml.Marshal(c)
}

// setAside renames another cluster's entry of the same name, so that its contexts do not send their credentials to this cluster. An
// entry is this cluster's if it has the same server, or trusts one of the same authorities.
func (e Entry) setAside(c *api.Config, ownContext string) {
	named := func(name string) int {
		return slices.IndexFunc(c.Clusters, func(n api.NamedCluster) bool { return n.Name == name })
	}
	at := named(e.Cluster)
	if at < 0 || c.Clusters[at].Cluster.Server == e.Server || shareBlock(c.Clusters[at].Cluster.CertificateAuthorityData, e.CA) {
		return
	}

	free := e.Cluster + "-2"
	for n := 3; named(free) >= 0; n++ {
		free = fmt.Sprintf("%s-%d", e.Cluster, n)
	}
	for i, context := range c.Contexts {
		if context.Context.Cluster != e.Cluster || context.Name == ownContext {
			continue
		}
		c.Clusters[at].Name, c.Contexts[i].Context.Cluster = free, free
		if e.Notify != nil {
			e.Notify(fmt.Sprintf("context %s belongs to another cluster named %s, whose entry is now %s", context.Name, e.Cluster, free))
		}
	}
}

// shareBlock reports whether two PEM bundles have a certificate in common.
func shareBlock(a, b []byte) bool {
	for block, rest := pem.Decode(a); block != nil; block, rest = pem.Decode(rest) {
		if bytes.Contains(b, pem.EncodeToMemory(block)) {
			return true
		}
	}
	return bytes.Equal(a, b)
}

// upsert replaces the entry of the same name, or adds it.
func upsert[T any](all []T, entry T, name func(T) string) []T {
	i := slices.IndexFunc(all, func(old T) bool { return name(old) == name(entry) })
	if i < 0 {
		return append(all, entry)
	}
	all[i] = entry
	return all
}

// Write merges the entry into a file, which need not exist. It takes the lock that kubectl takes (client-go, clientcmd/config.go).
func (e Entry) Write(path string) (err error) {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		path = real
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	lock, err := os.OpenFile(path+".lock", os.O_CREATE|os.O_EXCL, 0)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s.lock exists: another program is changing the file; if none is, delete the lock", path)
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close(), os.Remove(lock.Name())) }()
	mode := fs.FileMode(0o600)
	info, err := os.Stat(path)
	switch {
	case err == nil && info.Size() > maxSize:
		return fmt.Errorf("%s: larger than %d MiB: write to another file", path, maxSize>>20)
	case err == nil:
		mode = info.Mode().Perm() &^ 0o077 // the file now holds a private key
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	old, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	content, err := e.Merge(old)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return osfile.Replace(path, mode, filepath.Dir(path), func(w io.Writer) error {
		_, err := w.Write(content)
		return err
	})
}
