package lint

import (
	"slices"
	"strconv"
	"strings"
)

// protection is a flag or a field with which a built-in role keeps somebody out.
type protection struct {
	name  string
	holds func(value string) bool // the value is "" if it is not set
	loss  string
	cis   bool // only `hardening: cis` has it
}

func isSet(value string) bool   { return value != "" }
func isUnset(value string) bool { return value == "" }

func isTrue(value string) bool {
	on, _ := strconv.ParseBool(value)
	return on
}

func isFalse(value string) bool {
	on, err := strconv.ParseBool(value)
	return err == nil && !on
}

func oneOf(values ...string) func(string) bool {
	return func(value string) bool { return slices.Contains(values, value) }
}

func lists(item string) func(string) bool {
	return func(value string) bool { return slices.Contains(strings.Split(value, ","), item) }
}

func lacks(item string) func(string) bool {
	return func(value string) bool { return !lists(item)(value) }
}

var (
	noProfiling = protection{name: "profiling", holds: isFalse, loss: "profiles of the program are served"}
	modernTLS   = protection{name: "tls-min-version", holds: oneOf("", "VersionTLS12", "VersionTLS13"), loss: "clients may use TLS before 1.2"}
	oneLeader   = protection{name: "leader-elect", holds: oneOf("", "true"), loss: "all masters act at once, also an old one and its successor"}
	onLoopback  = protection{name: "bind-address", holds: oneOf("127.0.0.1", "::1"), loss: "its port is open to the network", cis: true}
)

// flagProtections are the protections in each static pod's flags. To add one, add a row: a test fails for a role's flag that has none
// and is not known to be harmless.
var flagProtections = map[string][]protection{
	"kube-apiserver": {
		{name: "authorization-mode", holds: isSet, loss: "every authenticated user may do everything"},
		{name: "authorization-mode", holds: lacks("AlwaysAllow"), loss: "every authenticated user may do everything"},
		{name: "enable-admission-plugins", holds: lists("NodeRestriction"), loss: "without NodeRestriction, one node can change all Nodes and pods"},
		{name: "disable-admission-plugins", holds: lacks("PodSecurity"), loss: "namespaces' Pod Security labels have no effect"},
		{name: "kubelet-certificate-authority", holds: isSet, loss: "the API server believes anybody who answers at a kubelet's address"},
		{name: "requestheader-allowed-names", holds: isSet, loss: "every certificate of the front proxy's CA can act as any user"},
		{name: "audit-policy-file", holds: isSet, loss: "nothing is audited"},
		{name: "audit-log-path", holds: isSet, loss: "there is no audit log on the node"},
		{name: "token-auth-file", holds: isUnset, loss: "static tokens never expire"},
		{name: "service-account-lookup", holds: oneOf("", "true"), loss: "the tokens of deleted Secrets stay valid"},
		{name: "enable-admission-plugins", holds: lists("DenyServiceExternalIPs"), loss: "a Service can capture any address", cis: true},
		{name: "enable-admission-plugins", holds: lists("EventRateLimit"), loss: "events have no limit", cis: true},
		{name: "admission-control-config-file", holds: isSet, loss: "the admission plugins lose their settings", cis: true},
		{name: "service-account-extend-token-expiration", holds: isFalse, loss: "pods' tokens last a year", cis: true},
		{name: "tls-cipher-suites", holds: isSet, loss: "weaker ciphers are offered", cis: true},
		noProfiling, modernTLS,
	},
	"kube-controller-manager": {
		{name: "use-service-account-credentials", holds: isTrue, loss: "all controllers share one identity"},
		noProfiling, modernTLS, oneLeader, onLoopback,
	},
	"kube-scheduler": {noProfiling, modernTLS, oneLeader, onLoopback},
}

// protectiveFlags warns of each protection that a pod's flags lack, whichever setting, patch or overlay has taken it away.
func (l *linter) protectiveFlags(c component, flags map[string]string) {
	for _, p := range flagProtections[c.name] {
		replaced := p.name == "authorization-mode" && flags["authorization-config"] != ""
		if replaced || p.holds(flags[p.name]) || p.cis && l.config.Hardening != "cis" {
			continue
		}

		remedy := "leave this flag as the role has it"
		if p.name == "enable-admission-plugins" {
			remedy = "list your plugins in kubernetes.admissionPlugins, which adds to the role's"
		}
		l.warn(c.setting+".extraArgs."+p.name, p.loss, remedy)
	}
}
