package offline

import (
	"fmt"
	"strings"
	"testing"
)

func TestCheckKnowsTheVersion(t *testing.T) {
	for settings, want := range map[string]string{
		"version: 1.37.3, featureGates: {NodeSwap: true, WatchListClient: false}":                           "",
		"version: 1.38.0, featureGates: {NodeSwap: true}":                                                   "1.38 has no feature gate NodeSwap",
		"version: 1.37.3, admissionPlugins: [PodSecurityPolicy]":                                            "is not known",
		"version: 1.37.3, apiServer: {extraArgs: {runtime-config: batch/v1=yes}}":                           "write true or false",
		"version: 1.37.3, featureGates: {NodeSwap: false}":                                                  "has locked NodeSwap to true",
		"version: 1.37.3, featureGates: {GracefulNodeShutdown: false}":                                      "and needs GracefulNodeShutdown",
		"version: 1.34.3, featureGates: {GracefulNodeShutdown: false}":                                      "",
		"version: 1.37.3, scheduler: {extraArgs: {feature-gates: Nope=true}}":                               "scheduler.extraArgs.feature-gates",
		"version: 1.37.3, apiServer: {extraArgs: {runtime-config: 'api/all=true,batch/v2=false'}}":          "has no API batch/v2",
		"version: 1.38.0, apiServer: {extraArgs: {emulated-version: '1.37'}}":                               "makes kube-apiserver a 1.37",
		"version: 1.36.8, apiServer: {image: a.example/api:v1.38.0}":                                        "makes kube-apiserver a 1.38",
		"version: 1.37.3, apiServer: {image: a.example/api:v1.38.0, extraArgs: {emulated-version: '1.37'}}": "",
		"version: 1.37.3, apiServer: {image: a.example/api:ours}, proxy: {image: a.example/proxy:v1.35.0}":  "",
		"version: 1.34.3, apiServer: {extraArgs: {min-compatibility-version: '1.34'}}":                      "would not start with it",
	} {
		expectFinding(t, "kubernetes: {"+settings+"}", want)
	}
}

func TestCheckKnowsWhatTheKubeletRefuses(t *testing.T) {
	for settings, want := range map[string]string{
		"config: {kubeReserved: {memory: 1Gi, pid: '9'}, allowedUnsafeSysctls: [net.*, kernel.msg*], reservedSystemCPUs: '0-1,4'}": "",
		"config: {tlsCipherSuites: [TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305, TLS_AES_128_GCM_SHA256]}":                                "",
		"config: {kubeReserved: {mem: 1Gi}}":                          "the keys are cpu",
		"config: {kubeReserved: {cpu: 1}}":                            "quote the number",
		"config: {tlsCipherSuites: [TLS_FOO]}":                        "correct TLS_FOO",
		"config: {tlsMinVersion: '1.2'}":                              "VersionTLS12",
		"config: {allowedUnsafeSysctls: [vm.swappiness]}":             "holds for the whole node",
		"config: {reservedSystemCPUs: 0-}":                            "as in 0-1,4",
		"config: {memoryManagerPolicy: Static}":                       "set reservedMemory too",
		"config: {cpuManagerPolicyOptions: {full-pcpu-only: 'true'}}": "full-pcpus-only",
		"extraArgs: {cloud-provider: aws}":                            "write external",
		"extraArgs: {eviction-hard: memory.available=100Mi}":          "memory.available<100Mi",
	} {
		expectFinding(t, "kubernetes: {version: 1.37.3}\nkubelet: {"+settings+"}", want)
	}
}

// expectFinding checks that a master's settings have an error with the text want, or none if that is "".
func expectFinding(t *testing.T, settings, want string) {
	t.Helper()
	problems, findings := Check("cluster.yaml", []byte(settings), "master", nil, Example())
	var errs []error
	for _, f := range findings {
		errs = append(errs, f.Errs...)
	}
	if problems.Err() != nil || !strings.Contains(fmt.Sprint(errs), want) || (want == "") != (len(errs) == 0) {
		t.Errorf("%s: got %v %v, want %q", settings, problems, errs, want)
	}
}
