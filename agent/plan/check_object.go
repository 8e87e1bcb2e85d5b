package plan

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	yamlnode "go.yaml.in/yaml/v4"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kubeletv1 "k8s.io/kubelet/config/v1"
	kubeletv1beta1 "k8s.io/kubelet/config/v1beta1"
	"sigs.k8s.io/json"
	"sigs.k8s.io/yaml"
)

// decoders maps each known kind to its Go type. To check another kind, add it here.
var decoders = map[metav1.TypeMeta]func() any{
	{APIVersion: "v1", Kind: "Pod"}:                                                 func() any { return &corev1.Pod{} },
	{APIVersion: "v1", Kind: "Config"}:                                              func() any { return &kubeconfig{} },
	{APIVersion: "kubelet.config.k8s.io/v1beta1", Kind: "KubeletConfiguration"}:     func() any { return &kubeletv1beta1.KubeletConfiguration{} },
	{APIVersion: "kubelet.config.k8s.io/v1", Kind: "CredentialProviderConfig"}:      func() any { return &kubeletv1.CredentialProviderConfig{} },
	{APIVersion: "apiserver.config.k8s.io/v1", Kind: "AuthenticationConfiguration"}: func() any { return &authenticationConfig{} },
	{APIVersion: "apiserver.config.k8s.io/v1", Kind: "EncryptionConfiguration"}:     func() any { return &encryptionConfig{} },
	{APIVersion: "apiserver.config.k8s.io/v1", Kind: "AdmissionConfiguration"}:      func() any { return &admissionConfig{} },
	{APIVersion: "audit.k8s.io/v1", Kind: "Policy"}:                                 func() any { return &auditPolicy{} },
}

// checkObject decodes a document strictly by its apiVersion and kind; one of an unknown kind only has to be YAML.
func checkObject(text string) []error {
	_, errs := decode(text)
	return errs
}

// decode parses a document and reports every unknown, duplicate or wrong-case field with its line.
func decode(text string) (any, []error) {
	doc, err := yaml.YAMLToJSONStrict([]byte(text))
	if err != nil {
		return nil, []error{fmt.Errorf("invalid YAML: %w", err)}
	}
	if !bytes.HasPrefix(doc, []byte("{")) {
		return nil, nil // a list or a text, for some other program
	}
	var meta metav1.TypeMeta
	if err := json.UnmarshalCaseSensitivePreserveInts(doc, &meta); err != nil {
		return nil, []error{fmt.Errorf("not an object: %w", err)}
	}
	empty, known := decoders[meta]
	if !known {
		return nil, checkUnknownKind(meta)
	}
	var node yamlnode.Node
	if err := yamlnode.Load([]byte(text), &node); err != nil {
		return nil, []error{fmt.Errorf("%s: only one YAML document is read: %w", meta.Kind, err)}
	}
	object := empty()
	strict, err := json.UnmarshalStrict(doc, object)
	var errs []error
	for _, err := range append(strict, err) {
		if err != nil {
			errs = append(errs, fieldError(text, meta.Kind, err))
		}
	}
	if len(errs) > 0 {
		return object, errs
	}
	switch o := object.(type) {
	case interface{ check() []error }:
		errs = o.check()
	case *kubeletv1beta1.KubeletConfiguration:
		errs = checkKubelet(o)
	case *kubeletv1.CredentialProviderConfig:
		errs = checkCredentialProviders(o)
	}
	return object, errs
}

// uncheckedKinds are the other kinds of the known API groups that components read (k8s.io/apiserver, pkg/apis/apiserver/register.go,
// and the admission plugins).
var uncheckedKinds = []string{
	"AuthorizationConfiguration", "TracingConfiguration", "WebhookAdmissionConfiguration", "ResourceQuotaConfiguration",
	"EgressSelectorConfiguration", "ValidatingAdmissionPolicyConfiguration", "MutatingAdmissionPolicyConfiguration",
}

// uncheckedVersions are older versions of the checked kinds that components still read.
var uncheckedVersions = []metav1.TypeMeta{
	{APIVersion: "apiserver.config.k8s.io/v1beta1", Kind: "AuthenticationConfiguration"},
	{APIVersion: "apiserver.config.k8s.io/v1alpha1", Kind: "AuthenticationConfiguration"},
}

// checkUnknownKind rejects an unknown kind in a known API group. It would be neither checked here nor read on the node.
func checkUnknownKind(meta metav1.TypeMeta) []error {
	if slices.Contains(uncheckedKinds, meta.Kind) || slices.Contains(uncheckedVersions, meta) {
		return nil
	}
	group, _, grouped := strings.Cut(meta.APIVersion, "/")
	var all []string
	for t := range decoders {
		if strings.HasPrefix(t.APIVersion, group+"/") && grouped {
			all = append(all, t.Kind+" of "+t.APIVersion)
		}
	}
	if len(all) == 0 {
		return nil
	}
	slices.Sort(all)
	return []error{fmt.Errorf("%s of %s is not known: use %s", meta.Kind, meta.APIVersion, strings.Join(all, " or "))}
}

var fieldPath = regexp.MustCompile(`"([^"]+)"`)

// fieldError adds the line of the field that a strict decoder rejected.
func fieldError(text, kind string, err error) error {
	if message := err.Error(); strings.Contains(message, "cannot unmarshal number") && strings.HasSuffix(message, "of type string") {
		err = fmt.Errorf("%w: quote the number", err)
	}
	if m := fieldPath.FindStringSubmatch(err.Error()); m != nil {
		if line := lineOfField(text, m[1]); line > 0 {
			return fmt.Errorf("line %d: %s: %w", line, kind, err)
		}
	}
	return fmt.Errorf("%s: %w", kind, err)
}

// lineOfField returns the line of a field such as "spec.containers[0].image", or of its nearest existing parent, or 0.
func lineOfField(text, field string) int {
	var doc yamlnode.Node
	if yamlnode.Load([]byte(text), &doc) != nil || len(doc.Content) == 0 {
		return 0
	}
	node, line := doc.Content[0], 0
	for _, step := range strings.FieldsFunc(field, func(r rune) bool { return r == '.' || r == '[' || r == ']' }) {
		next := (*yamlnode.Node)(nil)
		if n, err := strconv.Atoi(step); err == nil && node.Kind == yamlnode.SequenceNode && n < len(node.Content) {
			next, line = node.Content[n], node.Content[n].Line
		}
		for i := 0; node.Kind == yamlnode.MappingNode && i+1 < len(node.Content); i += 2 {
			if node.Content[i].Value == step {
				next, line = node.Content[i+1], node.Content[i].Line
			}
		}
		if next == nil {
			return line
		}
		node = next
	}
	return line
}

// kubeconfig is the subset of the kubeconfig format that belongs on a node. Unlike client-go's type it has no fields for secrets, so
// strict decoding rejects them.
type kubeconfig struct {
	APIVersion     string         `json:"apiVersion"`
	Kind           string         `json:"kind"`
	CurrentContext string         `json:"current-context"`
	Preferences    map[string]any `json:"preferences,omitempty"`
	Clusters       []struct {
		Name    string `json:"name"`
		Cluster struct {
			Server               string `json:"server"`
			CertificateAuthority string `json:"certificate-authority"`
			TLSServerName        string `json:"tls-server-name,omitempty"`
			AuthorityData        []byte `json:"certificate-authority-data,omitempty"`
			SkipVerify           bool   `json:"insecure-skip-tls-verify,omitempty"`
			ProxyURL             string `json:"proxy-url,omitempty"`
			DisableCompression   bool   `json:"disable-compression,omitempty"`
		} `json:"cluster"`
	} `json:"clusters"`
	Contexts []struct {
		Name    string `json:"name"`
		Context struct {
			Cluster   string `json:"cluster"`
			User      string `json:"user"`
			Namespace string `json:"namespace,omitempty"`
		} `json:"context"`
	} `json:"contexts"`
	Users []struct {
		Name string `json:"name"`
		User struct {
			ClientCertificate string         `json:"client-certificate,omitempty"`
			CertificateData   []byte         `json:"client-certificate-data,omitempty"`
			ClientKey         string         `json:"client-key,omitempty"`
			TokenFile         string         `json:"tokenFile,omitempty"`
			Exec              map[string]any `json:"exec,omitempty"`
		} `json:"user"`
	} `json:"users"`
}

// check verifies that the current context exists and that each context refers to a defined cluster and user.
func (k *kubeconfig) check() (errs []error) {
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	found := false
	for _, c := range k.Contexts {
		found = found || c.Name == k.CurrentContext
		cluster, user := false, c.Context.User == "" // a webhook may need no credentials
		for _, x := range k.Clusters {
			cluster = cluster || x.Name == c.Context.Cluster
		}
		for _, x := range k.Users {
			user = user || x.Name == c.Context.User
		}
		if !cluster {
			bad("context %s names cluster %q, which is not defined", c.Name, c.Context.Cluster)
		}
		if !user {
			bad("context %s names user %q, which is not defined", c.Name, c.Context.User)
		}
	}
	if !found && (k.CurrentContext != "" || len(k.Contexts) > 0) { // a webhook may have only a cluster
		bad("current-context %q is not defined", k.CurrentContext)
	}
	return errs
}
