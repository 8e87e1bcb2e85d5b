package desk

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

const hardened = "{hardening: cis, kubernetes: {encryptionConfig: 's3:encryption.yaml'}}"

// harmless are the roles' flags whose removal lets nobody in. Without most of them, the component does not work.
var harmless = strings.Fields(`
	advertise-address secure-port allow-privileged enable-aggregator-routing client-ca-file tls-cert-file tls-private-key-file tls-min-version
	etcd-servers etcd-cafile etcd-certfile etcd-keyfile encryption-provider-config-automatic-reload
	kubelet-client-certificate kubelet-client-key kubelet-preferred-address-types proxy-client-cert-file proxy-client-key-file
	requestheader-client-ca-file requestheader-extra-headers-prefix requestheader-group-headers requestheader-username-headers
	service-account-issuer service-account-key-file service-account-signing-key-file service-account-private-key-file service-cluster-ip-range
	audit-log-maxage audit-log-maxbackup audit-log-maxsize shutdown-delay-duration shutdown-watch-termination-grace-period v
	kubeconfig authentication-kubeconfig authorization-kubeconfig root-ca-file cluster-signing-cert-file cluster-signing-key-file
	cluster-name allocate-node-cidrs cluster-cidr leader-elect terminated-pod-gc-threshold apiServer/bind-address`)

func TestEveryFlagIsHarmlessOrIsMissed(t *testing.T) {
	p, err := planOf(with(t, hardened), "master")
	if err != nil {
		t.Fatal(err)
	}
	if got := findings(with(t, hardened)); len(got) > 0 {
		t.Fatalf("got the findings %q without a change, want none", got)
	}
	sections := map[string]string{"kube-apiserver": "apiServer", "kube-controller-manager": "controllerManager", "kube-scheduler": "scheduler"}

	for _, f := range p.Files {
		section := sections[strings.TrimSuffix(strings.TrimPrefix(f.Path, "/etc/kubernetes/manifests/"), ".yaml")]
		for _, flag := range regexp.MustCompile(`- "?--([a-z0-9-]+)=`).FindAllStringSubmatch(f.Content, -1) {
			if section == "" || slices.Contains(harmless, flag[1]) || slices.Contains(harmless, section+"/"+flag[1]) {
				continue
			}
			if len(findings(with(t, hardened, setting("kubernetes."+section+".extraArgs."+flag[1], nil)))) == 0 {
				t.Errorf("%s: --%s can be removed without a word: add it to lint's flagProtections, or to harmless", section, flag[1])
			}
		}
	}
}

func TestAnonymousRequestsAreLimitedOrNamed(t *testing.T) {
	const oidc = "oidc-issuer-url: 'https://login.example.com', oidc-client-id: kubernetes"
	for flags, wantLimited := range map[string]bool{
		"":   true,
		oidc: true,
		oidc + ", oidc-groups-claim: groups, oidc-username-prefix: '-', oidc-required-claim: a=b": true,
		oidc + ", oidc-signing-algs: RS256":                     false,
		oidc + ", oidc-ca-file: /etc/ssl/certs/company.pem":     false,
		oidc + ", anonymous-auth: true":                         false,
		"oidc-issuer-url: 'https://login.example.com'":          false,
		"anonymous-auth: true":                                  false,
		"anonymous-auth: null, authentication-config: null":     false,
		"authentication-config: /etc/kubernetes/pki/other.yaml": false,
	} {
		d := with(t, "kubernetes: {apiServer: {extraArgs: {"+flags+"}}}")
		planned, said := plans(d), strings.Join(findings(d), "\n")

		limited := strings.Contains(planned, "--authentication-config=/etc/kubernetes/authentication.yaml") && !strings.Contains(planned, "--oidc-")
		if named := strings.Contains(said, "anonymous requests"); limited != wantLimited || named == limited {
			t.Errorf("%s: limited: %t, want %t; `check` says %q", flags, limited, wantLimited, said)
		}
	}
}

func TestKubeletProtectionsAreMissed(t *testing.T) {
	for _, settings := range []string{
		"kubelet: {config: {authentication: {anonymous: {enabled: true}}}}",
		"kubelet: {config: {authorization: {mode: AlwaysAllow}}}",
		"kubelet: {extraArgs: {read-only-port: 10255}}",
		"patches: [{path: /var/lib/kubelet/config.yaml, patch: {readOnlyPort: 10255}}]",
		"kubelet: {config: {seccompDefault: false}}",
	} {
		if len(findings(with(t, hardened, settings))) == 0 {
			t.Errorf("%s: got no finding, want a warning", settings)
		}
	}
}

func TestUnknownAdmissionPluginsAreNamed(t *testing.T) {
	for settings, want := range map[string]bool{
		"admissionPlugins: [AlwaysPullImages, Priority]":                                     false,
		"admissionPlugins: [AlwaysPullImage]":                                                true,
		"admissionPlugins: [PodSecurityPolicy]":                                              true,
		"apiServer: {extraArgs: {enable-admission-plugins: 'NodeRestriction,Initializers'}}": true,
		"apiServer: {extraArgs: {disable-admission-plugins: PersistentVolumeLabel}}":         true,
	} {
		said := strings.Join(findings(with(t, "kubernetes: {"+settings+"}")), "\n")
		if strings.Contains(said, "is not known") != want {
			t.Errorf("%s: `check` says %q; want a warning: %t", settings, said, want)
		}
	}
}
