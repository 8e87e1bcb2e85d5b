package config

import (
	"fmt"
	"slices"
	"strings"
)

// Kubernetes holds the settings that all nodes of the cluster share.
type Kubernetes struct {
	// Version is the version of Kubernetes, 1.34 to 1.38. Write all three numbers without `v`, such as `1.37.2` or
	// `1.37.3+fips.1`. Required.
	Version string `yaml:"version,omitempty"`
	// NodeVersion is the version on nodes without an API server. It may be one minor version behind `version`, which is the
	// default. See docs/guides/upgrade-kubernetes.md.
	NodeVersion string `yaml:"nodeVersion,omitempty"`
	// TryMinor allows the next minor version, which this agent does not know: `"1.39"`. Any other minor here has no effect.
	// See docs/guides/upgrade-kubernetes.md.
	TryMinor string `yaml:"tryMinor,omitempty"`
	// APIEndpoint is the API server's URL as nodes use it. When absent, it is `https://api.internal.CLUSTER:6443`.
	APIEndpoint string `yaml:"apiEndpoint,omitempty"`
	// ServiceCIDRs are the networks of Services: one, or with `node.ipFamily: dual` one of each family, the primary one
	// first. The size is /8 to /28 for IPv4, and /64 to /124 for IPv6. The default for IPv6 is `fd00:64::/108`.
	ServiceCIDRs []string `yaml:"serviceCIDRs,omitempty"`
	// PodCIDRs are the networks of pods, one for each IP family. They must not overlap `serviceCIDRs`. Each node takes a /24
	// or /64, so the size is /8 to /24 for IPv4, and /48 to /64 for IPv6. Any size works with `node.eniPods` or your own
	// allocation flags. The default for IPv6 is `fd00:96::/48`.
	PodCIDRs []string `yaml:"podCIDRs,omitempty"`
	// ClusterDNS lists at most three addresses of the pods' DNS servers. The default is the tenth address of each service
	// network.
	ClusterDNS []string `yaml:"clusterDNS,omitempty"`
	// ClusterDomain is the DNS domain of Services and pods.
	ClusterDomain string `yaml:"clusterDomain,omitempty"`
	// ServiceAccountIssuers are the issuers of service account tokens, such as `https://oidc.example.com/prod`. All are
	// accepted, and new tokens use the first. When absent, the issuer is `https://kubernetes.default.svc.CLUSTERDOMAIN`.
	// An issuer that leaves the list stays accepted. See docs/guides/issuer.md.
	ServiceAccountIssuers []string `yaml:"serviceAccountIssuers,omitempty"`
	// RevokedIssuers are former issuers and audiences of service account tokens that the masters stop accepting. Their
	// tokens become invalid. See docs/guides/issuer.md.
	RevokedIssuers []string `yaml:"revokedIssuers,omitempty"`
	// EncryptionKeys are the ARNs of KMS keys for Secrets in etcd. The first encrypts new Secrets, and all decrypt. With
	// `none` as the first entry, new Secrets are not encrypted. See docs/guides/encrypt.md.
	EncryptionKeys []string `yaml:"encryptionKeys,omitempty"`
	// EncryptionConfig is an EncryptionConfiguration that the cluster has brought with it. The agent adds `encryptionKeys`
	// to it.
	EncryptionConfig Ref `yaml:"encryptionConfig,omitempty"`
	// ImageRepository is where the control plane's images come from, without scheme or tag.
	ImageRepository string `yaml:"imageRepository,omitempty"`
	// FeatureGates are the feature gates of all components, by name.
	FeatureGates map[string]bool `yaml:"featureGates,omitempty" keys:"feature gate"`
	// AdmissionPlugins are admission plugins besides the role's, such as `AlwaysPullImages`. The flag in `extraArgs` would
	// replace the role's instead.
	AdmissionPlugins []string `yaml:"admissionPlugins,omitempty" is:"admission plugin"`

	// APIServer configures kube-apiserver. Its pod already mounts `/etc/kubernetes/pki`, `/etc/ssl/certs`, `/etc/pki` and
	// `/var/log/kubernetes`.
	APIServer Component `yaml:"apiServer,omitempty"`
	// ControllerManager configures kube-controller-manager.
	ControllerManager Component `yaml:"controllerManager,omitempty"`
	// Scheduler configures kube-scheduler.
	Scheduler Component `yaml:"scheduler,omitempty"`
	// Proxy configures kube-proxy. Set `disabled` if a plugin such as Cilium replaces it.
	Proxy Component `yaml:"proxy,omitempty"`

	DNS DNS `yaml:"dns,omitempty"`
}

// DNS configures CoreDNS, a built-in add-on. See docs/reference/addons.md.
type DNS struct {
	// Disabled omits CoreDNS, and removes it if the agent installed it.
	Disabled bool `yaml:"disabled,omitempty"`
	// Image replaces the image derived from `kubernetes.imageRepository`, which is `registry.k8s.io/coredns/coredns:VERSION`
	// or `REPOSITORY/coredns:VERSION`.
	Image string `yaml:"image,omitempty" is:"image"`
	// Replicas is the number of CoreDNS pods, 1 to 100.
	Replicas int `yaml:"replicas,omitempty"`
}

// Component is a static pod of the control plane, or kube-proxy.
type Component struct {
	// Disabled omits the component.
	Disabled bool `yaml:"disabled,omitempty"`
	// Image replaces the image derived from `kubernetes.imageRepository` and `kubernetes.version`.
	Image string `yaml:"image,omitempty" is:"image"`
	// ExtraArgs are flags without their dashes, such as `audit-log-maxage: 30`. Empty text passes `--name=`, and `null`
	// removes a flag of the role.
	ExtraArgs map[string]*string `yaml:"extraArgs,omitempty"`
	// RepeatedArgs passes a flag once for each of its values, in place of the role's: `oidc-required-claim: [a=1, b=2]`.
	RepeatedArgs map[string][]string `yaml:"repeatedArgs,omitempty" keys:"flag"`
	// Mounts are files and directories of the node that the pod sees at the same path. The pod restarts when an entry of
	// `files` in a mount changes.
	Mounts []Mount `yaml:"mounts,omitempty"`
	// UseProxy gives the pod the proxy variables of `env`, with the completed `NO_PROXY`. The setting `proxy` does not need it.
	UseProxy bool `yaml:"useProxy,omitempty"`
}

// Mount is a path of the node in a component's pod.
type Mount struct {
	// Path is the absolute path of a file or directory. Required and unique.
	Path string `yaml:"path"`
	// Writable lets the pod write there, for instance an audit log.
	Writable bool `yaml:"writable,omitempty"`
}

func (v *validator) component(path string, c Component) {
	for name, values := range c.RepeatedArgs {
		flagPath := childPath(path+".repeatedArgs", name)
		if _, single := c.ExtraArgs[name]; single {
			v.failKey(flagPath, "extraArgs has "+name+" as well", "keep one of them")
		}
		for i, value := range values {
			v.singleLine(itemPath(flagPath, i), value)
		}
	}

	for i, mount := range c.Mounts {
		v.filePath(itemPath(path+".mounts", i)+".path", mount.Path)
	}
	uniqueBy(v, path+".mounts", c.Mounts, func(m Mount) string { return m.Path }, ".path")
}

var (
	semverPattern = lazyRegexp(`^[0-9]+\.[0-9]+\.(0|[1-9][0-9]*)(-(alpha|beta|rc)\.[0-9]+)?(\+[0-9A-Za-z-]+(\.[0-9A-Za-z-]+)*)?$`)
	minorPattern  = lazyRegexp(`^1\.[1-9][0-9]$`)
	flagName      = lazyRegexp(`^[a-z0-9][A-Za-z0-9.-]*$`)
)

// semver returns the major and minor version. It reports a problem if text does not parse.
func (v *validator) semver(path, text, example string) (major, minor int, ok bool) {
	if _, err := fmt.Sscanf(text, "%d.%d.", &major, &minor); err == nil && semverPattern.MatchString(text) {
		return major, minor, true
	}
	remedy := "write all three numbers, for instance " + example
	if t := strings.TrimPrefix(text, "v"); t != text && semverPattern.MatchString(t) {
		remedy = "leave the v out: " + t
	}
	v.fail(path, "not a version: "+quote(text), remedy)
	return 0, 0, false
}

// singleAPIServerFlags decide where the cluster's data is, and how it is encrypted. The agent looks for them only in extraArgs.
var singleAPIServerFlags = []string{"etcd-servers", "etcd-servers-overrides", "etcd-prefix", "encryption-provider-config", "secure-port"}

func (v *validator) kubernetesVersion(k *Kubernetes) {
	if k.TryMinor != "" && !minorPattern.MatchString(k.TryMinor) {
		v.fail("kubernetes.tryMinor", "not a minor version: "+quote(k.TryMinor), "write two numbers, for instance "+quote(nextMinor))
	}
	if k.Version == "" {
		return
	}

	major, minor, ok := v.semver("kubernetes.version", k.Version, ExampleVersion)
	if !ok || major == 1 && k.Accepts(minor) {
		return
	}
	remedy := fmt.Sprintf("write a version from 1.%d to 1.%d, or use another release of rekindle", OldestMinor, NewestMinor)
	if major == 1 && minor == NewestMinor+1 {
		remedy = "use a newer release of rekindle, or try it with kubernetes.tryMinor: " + quote(nextMinor)
	}
	v.fail("kubernetes.version", fmt.Sprintf("Kubernetes %d.%d is not known to this agent", major, minor), remedy)
}

func (v *validator) nodeVersion(k *Kubernetes) {
	if k.NodeVersion == "" {
		return
	}

	const path = "kubernetes.nodeVersion"
	major, minor, ok := v.semver(path, k.NodeVersion, ExampleVersion)
	masters := MinorOf(k.Version)
	switch {
	case !ok:
	case major != 1 || !k.Accepts(minor):
		v.fail(path, fmt.Sprintf("Kubernetes %d.%d is not known to this agent", major, minor),
			fmt.Sprintf("write a version from 1.%d to 1.%d", OldestMinor, NewestMinor))
	case minor < masters-1:
		v.fail(path, "is more than one minor version behind kubernetes.version "+k.Version,
			fmt.Sprintf("give the nodes 1.%d before the masters get 1.%d", masters-1, masters))
	}
}

func (v *validator) kubernetes() {
	k := &v.config.Kubernetes
	v.kubernetesVersion(k)
	v.nodeVersion(k)
	if k.APIEndpoint != "" {
		v.endpoint("kubernetes.apiEndpoint", k.APIEndpoint, []string{"https"}, false)
	}
	v.domain("kubernetes.clusterDomain", k.ClusterDomain)
	for i, issuer := range k.ServiceAccountIssuers {
		v.endpoint(itemPath("kubernetes.serviceAccountIssuers", i), issuer, []string{"https"}, true)
	}
	v.unique("kubernetes.serviceAccountIssuers", k.ServiceAccountIssuers)
	v.unique("kubernetes.revokedIssuers", k.RevokedIssuers)
	v.encryption(k)
	for name, c := range map[string]Component{
		"apiServer": k.APIServer, "controllerManager": k.ControllerManager, "scheduler": k.Scheduler, "proxy": k.Proxy,
	} {
		v.component("kubernetes."+name, c)
	}
	for name := range k.APIServer.RepeatedArgs {
		if slices.Contains(singleAPIServerFlags, name) {
			v.failKey(childPath("kubernetes.apiServer.repeatedArgs", name), "the agent reads this flag from extraArgs", "set it there")
		}
	}
	switch repository := k.ImageRepository; {
	case repository == "":
	case strings.Contains(repository, "://"):
		v.fail("kubernetes.imageRepository", "an image repository must not have a scheme: "+quote(repository), "remove the scheme and ://")
	case !imageName.MatchString(repository):
		v.fail("kubernetes.imageRepository", "not an image repository: "+quote(repository), "write HOST/PATH without a tag and without a slash at the end")
	}
	if n := k.DNS.Replicas; n < 1 || n > 100 {
		v.fail("kubernetes.dns.replicas", fmt.Sprintf("%d is not between 1 and 100", n), "write 2, or disabled: true to have none")
	}
	for key, want := range map[string]string{"kind": "KubeletConfiguration", "apiVersion": "kubelet.config.k8s.io/v1beta1"} {
		if got, ok := v.config.Kubelet.Config[key]; ok && got != want {
			v.fail("kubelet.config."+key, fmt.Sprintf("want %s, got %v", want, got), "leave it out")
		}
	}
}

// flags checks the names of a component's arguments.
func (v *validator) flags(path string, args map[string]*string) {
	for name, value := range args {
		switch flagPath := childPath(path, name); {
		case strings.HasPrefix(name, "-"):
			v.failKey(flagPath, "a flag with its dashes: "+quote(name), "write "+strings.TrimLeft(name, "-"))
		case strings.Contains(name, "="):
			v.failKey(flagPath, "a flag with its value: "+quote(name), "write NAME: VALUE")
		case strings.Contains(name, "_"):
			v.failKey(flagPath, "a flag with underscores: "+quote(name), "write "+strings.ReplaceAll(name, "_", "-"))
		case !flagName.MatchString(name):
			v.failKey(flagPath, "not a flag name: "+quote(name), "write its name without dashes, for instance v")
		case value != nil:
			v.singleLine(flagPath, *value)
		}
	}
}

// Unencrypted, as the first entry of kubernetes.encryptionKeys, turns off encryption of new Secrets.
const Unencrypted = "none"

// keyARN matches a KMS key ARN. Aliases are rejected: they can be repointed, which would hide which key encrypted which Secrets.
var keyARN = lazyRegexp(`^arn:aws[a-z-]*:kms:[a-z0-9-]+:[0-9]{12}:key/` + keyID + `$`)

func (v *validator) encryption(k *Kubernetes) {
	const path, providerFlag = "kubernetes.encryptionKeys", "encryption-provider-config"
	for i, key := range k.EncryptionKeys {
		switch {
		case key == Unencrypted && (i > 0 || len(k.EncryptionKeys) == 1):
			v.fail(itemPath(path, i), "none must come first, followed by the keys that still decrypt", "write none first and a key after it, or leave encryptionKeys out")
		case key != Unencrypted && !keyARN.MatchString(key):
			v.fail(itemPath(path, i), "not the ARN of a KMS key: "+quote(key),
				"write arn:PARTITION:kms:REGION:ACCOUNT:key/ID, which aws kms describe-key prints; an alias can be repointed to another key")
		}
	}
	v.unique(path, k.EncryptionKeys)
	if _, given := k.APIServer.ExtraArgs[providerFlag]; given && len(k.EncryptionKeys) > 0 {
		v.fail(path, "kubernetes.apiServer.extraArgs has "+providerFlag+" as well", "remove the flag, and name its file in kubernetes.encryptionConfig")
	} else if given && k.EncryptionConfig != "" {
		v.fail("kubernetes.encryptionConfig", "kubernetes.apiServer.extraArgs has "+providerFlag+" as well", "remove the flag")
	}
	// The masters read etcd to learn which keys are in use. In the wrong etcd they would find none.
	overrides := k.APIServer.ExtraArgs["etcd-servers-overrides"]
	if len(k.EncryptionKeys) > 0 && (k.APIServer.ExtraArgs["etcd-servers"] != nil || overrides != nil && strings.Contains(*overrides, "/secrets#")) {
		v.fail(path, "kubernetes.apiServer.extraArgs stores Secrets in an etcd that the agent does not know", "name it in etcd.endpoints instead")
	}
}

// DefaultAdmissionPlugins are those that every supported API server enables without being asked (pkg/kubeapiserver/options/plugins.go).
var DefaultAdmissionPlugins = []string{
	"CertificateApproval", "CertificateSigning", "CertificateSubjectRestriction", "ClusterTrustBundleAttest", "DefaultIngressClass",
	"DefaultStorageClass", "DefaultTolerationSeconds", "LimitRanger", "MutatingAdmissionPolicy", "MutatingAdmissionWebhook",
	"NamespaceLifecycle", "PersistentVolumeClaimResize", "PodSecurity", "PodTopologyLabels", "Priority", "ResourceQuota", "RuntimeClass",
	"ServiceAccount", "StorageObjectInUseProtection", "TaintNodesByCondition", "ValidatingAdmissionPolicy", "ValidatingAdmissionWebhook",
}
