package plan

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/template"

	"go.yaml.in/yaml/v4"

	"rekindle/agent/config"
)

// functions returns the template functions. To add one: add it here, to docs/reference/roles.md, and use it in a golden case.
func (r *renderer) functions() template.FuncMap {
	return template.FuncMap{
		"json":      toJSON,
		"yaml":      toYAML,
		"toYaml":    toYAML,
		"quote":     toJSON,
		"b64":       func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) },
		"indent":    indent,
		"join":      func(sep string, list []string) string { return strings.Join(list, sep) },
		"lines":     lines,
		"env":       envQuote,
		"flags":     mergeFlags,
		"args":      r.args,
		"image":     r.image,
		"wanted":    r.wanted,
		"etcd":      r.etcd,
		"carries":   r.hasEtcdMember,
		"dict":      dict,
		"words":     shellJoin,
		"ecrImages": ecrImages,
		"pairs":     joinKeyValues,
		// include is bound to each template when it is parsed, because it looks names up there.
		"include": func(string, any) (string, error) { return "", nil },
	}
}

func toJSON(v any) (string, error) {
	var text bytes.Buffer
	enc := json.NewEncoder(&text)
	enc.SetEscapeHTML(false)
	err := enc.Encode(v)
	return strings.TrimSuffix(text.String(), "\n"), err
}

func toYAML(v any) (string, error) {
	text, err := yaml.Dump(v, yaml.WithLineWidth(-1), yaml.WithCompactSeqIndent(false))
	return strings.TrimSuffix(string(text), "\n"), err
}

// indent indents all lines but the first by n spaces, so that the text can start in the middle of a line.
func indent(n int, text string) string {
	return strings.ReplaceAll(text, "\n", "\n"+strings.Repeat(" ", n))
}

// lines returns the non-blank lines of text.
func lines(text string) []string {
	return slices.DeleteFunc(strings.Split(text, "\n"), func(l string) bool { return strings.TrimSpace(l) == "" })
}

// joinKeyValues formats a map as "a=1,b=2", sorted by key.
func joinKeyValues(m map[string]string) string {
	var list []string
	for _, name := range keys(m) {
		list = append(list, name+"="+m[name])
	}
	return strings.Join(list, ",")
}

// mergeFlags parses default flags from text, one per line, and merges extra over them by name. A null removes the default, a value
// replaces it in place, and new flags are appended in name order.
func mergeFlags(text string, extra map[string]*string) ([]string, error) {
	var flags []string
	used := map[string]bool{}
	for _, line := range lines(text) {
		line = strings.TrimSpace(line)
		name, _, _ := strings.Cut(strings.TrimPrefix(line, "--"), "=")
		if !strings.HasPrefix(line, "--") || name == "" {
			return nil, fmt.Errorf("%q is not a flag: write --name=value, one per line", line)
		}
		value, override := extra[name]
		switch {
		case !override:
			flags = append(flags, line)
		case value != nil && !used[name]:
			flags = append(flags, "--"+name+"="+*value)
		}
		used[name] = true
	}
	for _, name := range keys(extra) {
		if value := extra[name]; value != nil && !used[name] {
			flags = append(flags, "--"+name+"="+*value)
		}
	}
	return flags, nil
}

// shellJoin joins a list into one line that systemd and shells split back into the same list.
func shellJoin(list []string) string {
	quoted := slices.Clone(list)
	for i, w := range quoted {
		if w == "" || strings.ContainsAny(w, " \t\n\"'\\$`;&|<>()*?[]#~") {
			quoted[i] = `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(w) + `"`
		}
	}
	return strings.Join(quoted, " ")
}

// dict builds a map from alternating names and values, to pass several arguments to a partial.
func dict(list ...any) (map[string]any, error) {
	m := map[string]any{}
	for i := 0; i+1 < len(list); i += 2 {
		name, ok := list[i].(string)
		if !ok {
			return nil, fmt.Errorf("dict: %v is not a valid name", list[i])
		}
		m[name] = list[i+1]
	}
	if len(list)%2 != 0 {
		return nil, fmt.Errorf("dict: %v has no value", list[len(list)-1])
	}
	return m, nil
}

// ecrImages returns the ECR registry patterns for the credential provider. It covers all partitions, because images are copied between
// them, and adds the instance's own DNS suffix, because an isolated partition may not be listed.
func ecrImages(dnsSuffix string) []string {
	images := []string{
		"*.dkr.ecr.*.amazonaws.com",
		"*.dkr.ecr-fips.*.amazonaws.com",
		"*.dkr-ecr.*.on.aws",
		"*.dkr-ecr-fips.*.on.aws",
		"*.dkr.ecr.*.amazonaws.com.cn",
		"*.dkr-ecr.*.on.amazonwebservices.com.cn",
		"*.dkr.ecr.*.amazonaws.eu",
		"*.dkr.ecr.*.c2s.ic.gov",
		"*.dkr.ecr.*.sc2s.sgov.gov",
		"*.dkr.ecr.*.cloud.adc-e.uk",
		"*.dkr.ecr.*.csp.hci.ic.gov",
	}
	if own := "*.dkr.ecr.*." + dnsSuffix; dnsSuffix != "" && !slices.Contains(images, own) {
		images = append(images, own)
	}
	return images
}

// args merges the operator's extra arguments of a component over the flags in text.
func (r *renderer) args(component, text string) ([]string, error) {
	c, ok := components(&r.data.Config)[component]
	if !ok {
		return nil, fmt.Errorf("there is no component %q: use kubelet or the name of a control plane binary", component)
	}
	extra := maps.Clone(c.ExtraArgs)
	if extra[labelsFlag] != nil && strings.Contains(text, "--"+labelsFlag+"="+joinKeyValues(r.data.Node.Labels)) {
		delete(extra, labelsFlag) // the node's labels include it
	}
	if own := extra[GatesFlag]; own != nil && strings.Contains(text, "--feature-gates=") {
		extra[GatesFlag] = new(strings.Join(splitLists(r.data.Kubernetes.FeatureGates, *own), ",")) // the later value wins
	}

	flags, err := mergeFlags(text, extra)
	flags = withRepeated(flags, c.RepeatedArgs)
	if component == "kube-apiserver" {
		flags = withAdmissionPlugins(flags, r.data.Config.Kubernetes.AdmissionPlugins)
	}
	return flags, err
}

// image returns a component's configured image, or one derived from repository and version.
func (r *renderer) image(component string) (string, error) {
	if component == "coredns" {
		return coreDNSImage(r.data.Config.Kubernetes), nil
	}
	c, ok := components(&r.data.Config)[component]
	if !ok || component == "kubelet" {
		return "", fmt.Errorf("there is no image for %q", component)
	}
	if c.Image != "" {
		return c.Image, nil
	}
	return r.data.Config.Kubernetes.ImageRepository + "/" + component + ":v" + imageTag(r.data.Kubernetes.Version), nil
}

// coreDNSVersion matches kubeadm 1.37 (cmd/kubeadm/app/constants). It also works with the older minors.
const coreDNSVersion = "1.14.6"

// coreDNSImage follows kubeadm's naming: the image is one directory deeper on registry.k8s.io than on mirrors.
func coreDNSImage(k config.Kubernetes) string {
	repository := k.ImageRepository
	if repository == "registry.k8s.io" {
		repository += "/coredns"
	}
	return cmp.Or(k.DNS.Image, repository+"/coredns:v"+coreDNSVersion)
}

// wanted reports whether an asset is part of the plan, by its name or path in role.yaml.
func (r *renderer) wanted(asset string) (bool, error) {
	if !r.roleAssets[asset] {
		return false, fmt.Errorf("the role has no asset %q", asset)
	}
	return r.plannedAssets[asset], nil
}

// hasEtcdMember reports whether this node runs a member of the named etcd cluster in the given way ("pod" or "unit").
func (r *renderer) hasEtcdMember(name, as string) bool {
	_, err := r.etcd(name)
	return err == nil && r.data.Etcd.RunAs == as
}

// etcd returns this node's member of the named etcd cluster.
func (r *renderer) etcd(name string) (EtcdCluster, error) {
	for _, c := range r.data.Etcd.Clusters {
		if c.Name == name {
			return c, nil
		}
	}
	return EtcdCluster{}, fmt.Errorf("this node has no member of etcd cluster %q", name)
}
