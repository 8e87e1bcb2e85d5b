package plan

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"rekindle/roles"
)

// AuthenticationConfigPath is the API server's AuthenticationConfiguration, which limits anonymous requests.
const AuthenticationConfigPath = "/etc/kubernetes/authentication.yaml"

// mapping is a mapping in a YAML file.
type mapping = map[string]any

// oidcIntoFile moves the API server's --oidc- flags into the role's authentication file. The API server accepts either, and only the
// file can limit anonymous requests. The flags stay if the file cannot say the same; `rekindle check` then warns.
func (m *maker) oidcIntoFile() {
	manifest := m.find(apiServerManifest)
	if manifest < 0 || m.find(AuthenticationConfigPath) >= 0 || !strings.Contains(m.plan.Files[manifest].Content, "--oidc-") {
		return
	}
	if _, chosen := m.config.Kubernetes.APIServer.ExtraArgs["authentication-config"]; chosen {
		return
	}

	pod, err := parsePod(m.plan.Files[manifest].Content)
	if err != nil {
		return // Check reports it
	}
	flags, others := splitOIDC(pod.container["command"])
	jwt, same := m.jwtAuthenticator(flags)
	file, has := m.authenticationFile(jwt)
	if !same || !has || pod.container["args"] != nil {
		return
	}

	pod.container["command"] = append(others, "--authentication-config="+AuthenticationConfigPath)
	pod.mount(strings.TrimSuffix(path.Base(file.Path), ".yaml"), mapping{"path": file.Path, "type": "File"}, true)
	m.plan.Files[manifest].Content, err = pod.text()
	m.fail(err)
	m.put("the oidc- flags", file)
}

// splitOIDC returns the values of a command's flags that bear on OIDC, and the words without the --oidc- flags.
func splitOIDC(command any) (flags map[string][]string, others []any) {
	flags = map[string][]string{}
	words, _ := command.([]any)
	for _, word := range words {
		text, _ := word.(string)
		name, value, _ := strings.Cut(text, "=")
		isOIDC := strings.HasPrefix(name, "--oidc-")
		if isOIDC || name == "--anonymous-auth" || name == "--authentication-config" {
			flags[name] = append(flags[name], value)
		}
		if !isOIDC {
			others = append(others, word)
		}
	}
	return flags, others
}

// movableFlags have a field in the file. It has none for --oidc-signing-algs: it allows every asymmetric algorithm.
var movableFlags = []string{
	"--oidc-issuer-url", "--oidc-client-id", "--oidc-ca-file", "--oidc-required-claim",
	"--oidc-username-claim", "--oidc-username-prefix", "--oidc-groups-claim", "--oidc-groups-prefix",
}

// jwtAuthenticator converts the flags as the API server does (pkg/kubeapiserver/options, ToAuthenticationConfig). It reports whether
// the result means the same.
func (m *maker) jwtAuthenticator(flags map[string][]string) (mapping, bool) {
	last := map[string]string{}
	for name, values := range flags {
		if !slices.Contains(movableFlags, name) || strings.Contains(strings.Join(values, ""), "$") { // the kubelet expands $(NAME)
			return nil, false
		}
		last[strings.TrimPrefix(name, "--oidc-")] = values[len(values)-1]
	}
	if last["issuer-url"] == "" || last["client-id"] == "" {
		return nil, false
	}

	issuer := mapping{"url": last["issuer-url"], "audiences": []string{last["client-id"]}}
	if name := last["ca-file"]; name != "" {
		at := m.find(name)
		if at < 0 || m.plan.Files[at].Content == "" {
			return nil, false // only the node can read it
		}
		issuer["certificateAuthority"] = m.plan.Files[at].Content
	}

	jwt := mapping{"issuer": issuer, "claimMappings": claimMappings(last)}
	if rules := claimRules(flags["--oidc-required-claim"]); len(rules) > 0 {
		jwt["claimValidationRules"] = rules
	}
	return jwt, true
}

func claimMappings(flags map[string]string) mapping {
	claim, prefix := cmp.Or(flags["username-claim"], "sub"), flags["username-prefix"]
	switch {
	case prefix == "-":
		prefix = ""
	case prefix == "" && claim != "email":
		prefix = flags["issuer-url"] + "#"
	}

	mappings := mapping{"username": mapping{"claim": claim, "prefix": prefix}}
	if flags["groups-claim"] != "" {
		mappings["groups"] = mapping{"claim": flags["groups-claim"], "prefix": flags["groups-prefix"]}
	}
	return mappings
}

// claimRules reads the values of --oidc-required-claim. A claim's last value counts.
func claimRules(values []string) (rules []mapping) {
	required := map[string]string{}
	for _, text := range values {
		claim, value, _ := strings.Cut(text, "=")
		required[strings.TrimSpace(claim)] = strings.TrimSpace(value)
	}

	for _, claim := range keys(required) {
		rules = append(rules, mapping{"claim": claim, "requiredValue": required[claim]})
	}
	return rules
}

// authenticationFile returns the role's file with one more authenticator, if the role has such a file.
func (m *maker) authenticationFile(jwt mapping) (File, bool) {
	at := slices.IndexFunc(m.in.Role.Files, func(f roles.File) bool { return f.Path == AuthenticationConfigPath })
	if at < 0 {
		return File{}, false
	}

	var document mapping
	text, err := m.render.file(m.in.Role.Files[at])
	if err != nil || yaml.Unmarshal([]byte(text), &document) != nil || document == nil || document["jwt"] != nil {
		return File{}, false // the file was not in use, so it must not fail the plan or let anybody else in
	}
	document["jwt"] = []any{jwt}

	data, err := yaml.Marshal(document)
	return File{Path: AuthenticationConfigPath, Mode: 0o600, Content: string(data)}, err == nil
}
