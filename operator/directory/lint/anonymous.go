package lint

import (
	"cmp"

	"sigs.k8s.io/yaml"

	"rekindle/agent/plan"
)

const anonymousEverywhere = "anonymous requests reach every path of the API server, and only RBAC stops them"

// anonymousRequests checks that only the health endpoints of the API server answer without authentication.
func (l *linter) anonymousRequests(flags map[string]string) {
	const setting = "kubernetes.apiServer.extraArgs."
	file := flags["authentication-config"]

	switch {
	case isFalse(flags["anonymous-auth"]):
		l.warn(setting+"anonymous-auth", "the kubelet's probes are anonymous, so it restarts the API server again and again",
			"remove the flag: the role allows anonymous requests only to the health endpoints")
	case flags["anonymous-auth"] != "":
		l.warn(setting+"anonymous-auth", anonymousEverywhere, "remove the flag, and add the paths that you need with a patch of "+plan.AuthenticationConfigPath)
	case file != "" && l.file(file) == "":
		l.warn(setting+"authentication-config", "unless "+file+" has anonymous.conditions, "+anonymousEverywhere,
			"give its content in files, so that it can be checked")
	case file != "" && !limitsAnonymous(l.file(file)):
		l.warn(setting+"authentication-config", anonymousEverywhere, "list /healthz, /livez and /readyz under anonymous.conditions in "+file)
	case file == "" && flags["oidc-issuer-url"] != "":
		l.warn(setting+whyOIDCStays(flags), anonymousEverywhere,
			"give the content of oidc-ca-file in files, and leave out oidc-signing-algs: see docs/guides/oidc.md")
	case file == "":
		l.warn(setting+"authentication-config", anonymousEverywhere, "leave this flag as the role has it")
	}
}

// whyOIDCStays returns the flag that has kept the plan from moving the --oidc- flags into the authentication file.
func whyOIDCStays(flags map[string]string) (name string) {
	for _, obstacle := range []string{"oidc-signing-algs", "oidc-ca-file"} {
		if flags[obstacle] != "" {
			name = cmp.Or(name, obstacle)
		}
	}
	return cmp.Or(name, "oidc-issuer-url")
}

func limitsAnonymous(text string) bool {
	var file struct {
		Anonymous *struct {
			Enabled    bool
			Conditions []any
		}
	}
	if yaml.Unmarshal([]byte(text), &file) != nil || file.Anonymous == nil {
		return false
	}
	return !file.Anonymous.Enabled || len(file.Anonymous.Conditions) > 0
}
