package move

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/version"

	"rekindle/agent/config"
	"rekindle/agent/pki"
	"rekindle/agent/plan"
	"rekindle/agent/store/storekey"
)

// Difference is a setting in which the new masters would not be like the old ones.
type Difference struct {
	What   string `json:"what"`
	Old    string `json:"old"`
	New    string `json:"new"`
	Remedy string `json:"remedy"`
	// Blocks is set if clients or data would suffer as soon as a new master runs.
	Blocks bool `json:"blocks"`
}

// Comparison is the result of Compare.
type Comparison struct {
	Equal       []string     `json:"equal"`
	Differences []Difference `json:"differences"`
}

// Blocked reports whether a difference forbids launching masters.
func (c Comparison) Blocked() bool {
	return slices.ContainsFunc(c.Differences, func(d Difference) bool { return d.Blocks })
}

type comparer struct {
	Comparison
	old  *Old
	ours Ours
	api  Flags // of our API server
}

// Compare compares the old control plane with ours, which needs a plan and all authorities.
func Compare(old *Old, ours Ours) Comparison {
	c := &comparer{Comparison: Comparison{Equal: []string{}, Differences: []Difference{}}, old: old, ours: ours,
		api: plannedFlags(ours.Plan, "kube-apiserver")}
	for _, part := range []func(){c.versions, c.keys, c.names, c.secrets, c.newSecrets, c.apiServer, c.otherEtcds, c.tokens, c.controllers, c.nodes} {
		part()
	}
	return c.Comparison
}

// note records a difference, unless the two sides are alike.
func (c *comparer) note(alike bool, d Difference) {
	if alike {
		c.Equal = append(c.Equal, d.What)
	} else {
		c.Differences = append(c.Differences, d)
	}
}

func (c *comparer) versions() {
	sameMinor := func(a, b string) bool {
		x, errX := version.ParseGeneric(a)
		y, errY := version.ParseGeneric(b)
		return errX == nil && errY == nil && x.Major() == y.Major() && x.Minor() == y.Minor()
	}
	for _, v := range []struct{ what, old, ours, setting string }{
		{"Kubernetes' minor version", c.old.Kubernetes, c.ours.Config.Kubernetes.Version, "kubernetes.version"},
		{"etcd's minor version", c.old.Etcd, c.ours.Config.Etcd.Version, "etcd.version"},
	} {
		c.note(sameMinor(v.old, v.ours), Difference{What: v.what, Old: v.old, New: v.ours, Blocks: true,
			Remedy: "set " + v.setting + " to the old version, and upgrade after the move"})
	}
}

const importAgain = "run `rekindle pki import` with the old masters' current keys, into an unused store"

// keys checks that each side trusts what the other signs, and that ours trusts all that the old one does.
func (c *comparer) keys() {
	ids := func(all []*x509.Certificate) (ids []string) {
		for _, certificate := range all {
			ids = append(ids, pki.KeyID(certificate.PublicKey))
		}
		return ids
	}
	var tokens []string
	for _, public := range c.ours.Authorities[pki.ServiceAccount].Keys {
		tokens = append(tokens, pki.KeyID(public))
	}

	for _, k := range []struct {
		name      string
		old, ours []string
	}{
		{pki.Kubernetes, ids(c.old.ClientCAs), ids(c.ours.Authorities[pki.Kubernetes].Certificates)},
		{pki.FrontProxy, ids(c.old.ProxyCAs), ids(c.ours.Authorities[pki.FrontProxy].Certificates)},
		{pki.ServiceAccount, c.old.TokenKeys, tokens},
	} {
		alike := len(lacking(k.old, k.ours)) == 0 && slices.Contains(k.old, k.ours[0])
		c.note(alike, Difference{What: "the keys of " + k.name, Old: shortIDs(k.old), New: shortIDs(k.ours), Remedy: importAgain, Blocks: true})
	}
}

func shortIDs(ids []string) string {
	short := slices.Clone(ids)
	for i, id := range short {
		short[i] = id[:min(8, len(id))]
	}
	return text(short)
}

// lacking returns the items that have is without.
func lacking(items, have []string) []string {
	return slices.DeleteFunc(slices.Clone(items), func(item string) bool { return slices.Contains(have, item) })
}

func text(items []string) string {
	if len(items) == 0 {
		return "none"
	}
	return strings.Join(items, ",")
}

func (c *comparer) names() {
	var ours []string
	if at := slices.IndexFunc(c.ours.Plan.Certs, func(cert plan.Cert) bool { return cert.CommonName == "kube-apiserver" }); at >= 0 {
		ours = c.ours.Plan.Certs[at].Names
	}
	missing := lacking(c.old.Names, ours)
	c.note(len(missing) == 0, Difference{What: "the API server's names", Old: text(missing), New: "lacks these", Blocks: true,
		Remedy: "add them to pki.names; one that begins with kubernetes.default.svc needs kubernetes.clusterDomain instead"})
}

// secrets decrypts a Secret of each provider with our file.
func (c *comparer) secrets() {
	var unreadable []string
	for _, provider := range slices.Sorted(maps.Keys(c.old.Secrets)) {
		s := c.old.Secrets[provider]
		if c.ours.Encryption == nil && provider != "" || c.ours.Encryption != nil && !c.ours.Encryption.Opens(s.Key, s.Value) {
			unreadable = append(unreadable, strings.TrimSpace(provider))
		}
	}

	ref := string(c.ours.Config.Kubernetes.EncryptionConfig)
	d := Difference{What: "the keys of Secrets", Old: text(unreadable), New: "cannot decrypt these", Blocks: true,
		Remedy: "give `rekindle pki import` the old file with --encryption-config, and set kubernetes.encryptionConfig: s3:" + storekey.EncryptionConfig}
	configured := c.old.APIServer["encryption-provider-config"] != nil
	switch {
	case c.ours.EncryptionError != nil:
		d.New, d.Blocks = "not compared: "+c.ours.EncryptionError.Error(), !strings.HasPrefix(ref, "file:")
		c.note(false, d)
	case configured != (ref != "") && len(unreadable) == 0 && c.old.APIServer != nil: // one side would write what the other cannot read
		d.Old, d.New = text(c.old.APIServer["encryption-provider-config"]), text(strings.Fields(ref))
		d.Remedy = "set kubernetes.encryptionConfig if the old API servers have such a file, and only then"
		c.note(false, d)
	default:
		c.note(len(unreadable) == 0, d)
	}
}

// newSecrets checks that the old API servers can read what ours write. Their file is out of reach,
// so the evidence is a stored Secret under the same key.
func (c *comparer) newSecrets() {
	if c.ours.Encryption == nil {
		return
	}

	writer := c.ours.Encryption.Writer()
	_, used := c.old.Secrets[writer]
	c.note(used, Difference{
		What: "the key for new Secrets",
		Old:  "has stored no Secret with it, so may lack it",
		New:  cmp.Or(writer, "identity"),
		Remedy: "create any Secret in the old cluster. If this stays, give `rekindle pki import` the file " +
			"that the old API servers run with, as --encryption-config",
		Blocks: true,
	})
}

// otherEtcds checks that both sides keep each resource in the same etcd. Only events may differ.
func (c *comparer) otherEtcds() {
	if c.old.APIServer == nil {
		return
	}

	const name = "etcd-servers-overrides"
	withoutEvents := func(f Flags) Flags {
		isEvents := func(override string) bool { return strings.HasPrefix(override, "/events#") }
		return Flags{name: slices.DeleteFunc(f.list(name), isEvents)}
	}
	c.flag(flagRule{name: name, blocks: true}, withoutEvents(c.old.APIServer), withoutEvents(c.api), "apiServer")
}

// flagRule compares one flag.
type flagRule struct {
	name     string
	defaults []string // of the program
	setting  string   // that changes ours; "": extraArgs
	superset bool     // ours may have more items
	blocks   bool
}

var apiServerRules = []flagRule{
	{name: "service-cluster-ip-range", setting: "kubernetes.serviceCIDRs", blocks: true},
	{name: "secure-port", defaults: []string{"6443"}, blocks: true},
	{name: "etcd-prefix", defaults: []string{"/registry"}, blocks: true},
	{name: "service-node-port-range", defaults: []string{"30000-32767"}, blocks: true},
	{name: "authorization-mode", superset: true, blocks: true},
	{name: "runtime-config", superset: true, blocks: true},
	{name: "oidc-issuer-url", blocks: true},
	{name: "oidc-client-id", blocks: true},
	{name: "oidc-username-claim"},
	{name: "oidc-username-prefix"},
	{name: "oidc-groups-claim"},
	{name: "oidc-groups-prefix"},
	{name: "service-account-jwks-uri"},
	{name: "feature-gates", setting: "kubernetes.featureGates", superset: true},
	{name: "disable-admission-plugins"},
}

// fileFlags name files that give people or machines access. Their contents cannot be compared from here.
var fileFlags = []string{
	"admission-control-config-file", "audit-webhook-config-file", "authentication-token-webhook-config-file", "authorization-config",
	"authorization-webhook-config-file", "egress-selector-config-file", "token-auth-file",
}

func (c *comparer) flag(rule flagRule, old, ours Flags, component string) {
	was, now := old.list(rule.name, rule.defaults...), ours.list(rule.name, rule.defaults...)
	if was == nil && now == nil {
		return
	}
	if rule.setting == "" {
		rule.setting = "kubernetes." + component + ".extraArgs." + rule.name
	}
	alike := slices.Equal(was, now) || rule.superset && len(lacking(was, now)) == 0
	c.note(alike, Difference{What: "--" + rule.name, Old: text(was), New: text(now), Remedy: "set " + rule.setting, Blocks: rule.blocks})
}

func (c *comparer) apiServer() {
	old := c.old.APIServer
	if old == nil {
		c.note(false, Difference{What: "the API server's flags", Old: "unknown, for it is no static pod", New: "not compared",
			Remedy: "compare them with `rekindle plan DIR --role master`"})
		return
	}

	for _, rule := range apiServerRules {
		c.flag(rule, old, c.api, "apiServer")
	}
	for _, name := range fileFlags {
		if old[name] != nil && c.api[name] == nil {
			c.note(false, Difference{What: "--" + name, Old: text(old[name]), New: "none",
				Remedy: "bring the file with `files`, and set the flag and kubernetes.apiServer.mounts"})
		}
	}

	plugins := lacking(old.list("enable-admission-plugins"), slices.Concat(c.api.list("enable-admission-plugins"), config.DefaultAdmissionPlugins))
	c.note(len(plugins) == 0, Difference{What: "admission plugins", Old: text(plugins), New: "lacks these", Remedy: "set kubernetes.admissionPlugins"})
	c.note(old["kubelet-certificate-authority"] != nil || c.api["kubelet-certificate-authority"] == nil, Difference{
		What: "--kubelet-certificate-authority", Old: "none", New: "set, so logs and exec may fail on the old nodes",
		Remedy: "set kubernetes.apiServer.extraArgs.kubelet-certificate-authority to null until they are gone"})
}

// tokens checks that each side accepts the other's service account tokens.
func (c *comparer) tokens() {
	if c.old.APIServer == nil {
		return
	}
	const issuer, audiences = "service-account-issuer", "api-audiences"
	oldIssuers, issuers := c.old.APIServer[issuer], c.api[issuer]
	c.note(len(lacking(oldIssuers, issuers)) == 0 && len(issuers) > 0 && slices.Contains(oldIssuers, issuers[0]), Difference{
		What: "the issuer of tokens", Old: text(oldIssuers), New: text(issuers), Remedy: "set kubernetes.serviceAccountIssuers", Blocks: true})

	was, now := c.old.APIServer.list(audiences, oldIssuers...), c.api.list(audiences, issuers...)
	c.note(len(lacking(was, now)) == 0, Difference{What: "the audience of tokens", Old: text(was), New: text(now),
		Remedy: "set kubernetes.apiServer.extraArgs." + audiences, Blocks: true})
}

func (c *comparer) controllers() {
	old, ours := c.old.ControllerManager, plannedFlags(c.ours.Plan, "kube-controller-manager")
	if old == nil || ours == nil {
		return
	}

	allocates := flagRule{name: "allocate-node-cidrs", defaults: []string{"false"}, blocks: true}
	c.flag(allocates, old, ours, "controllerManager")
	if old.list(allocates.name, "false")[0] == "true" {
		c.flag(flagRule{name: "cluster-cidr", setting: "kubernetes.podCIDRs", blocks: true}, old, ours, "controllerManager")
		c.flag(flagRule{name: "node-cidr-mask-size", defaults: []string{"24"}, blocks: true}, old, ours, "controllerManager")
	}
}

// nodes checks what would keep new nodes from working beside the old ones.
func (c *comparer) nodes() {
	k := c.ours.Config.Kubernetes
	if c.old.DNS != "" {
		local := slices.ContainsFunc(k.ClusterDNS, func(address string) bool { return strings.HasPrefix(address, "169.254.") })
		c.note(local || slices.Contains(k.ClusterDNS, c.old.DNS), Difference{What: "the address of DNS", Old: c.old.DNS, New: text(k.ClusterDNS),
			Remedy: "set kubernetes.clusterDNS", Blocks: true})
	}
	c.note(!c.old.ProxyDaemonSet || k.Proxy.Disabled, Difference{What: "kube-proxy", Old: "a DaemonSet, which reaches the new nodes too",
		New: "a second one, as a static pod", Remedy: "set kubernetes.proxy.disabled", Blocks: true})
	if c.old.Relabels {
		c.note(false, Difference{What: "the labels of Nodes", Old: "kops-controller manages them", New: "it would remove the new Nodes' role labels",
			Remedy: "remove the verb patch for nodes: `kubectl edit clusterrole kops-controller`", Blocks: true})
	}

	mode := c.ours.Config.Network.Mode
	c.note(mode == "auto" || mode == "none", Difference{What: "the pod network", Old: "the cluster's own plugin",
		New: fmt.Sprintf("%s, which does not reach the old pods", mode), Remedy: "set network.mode to none", Blocks: true})
}
