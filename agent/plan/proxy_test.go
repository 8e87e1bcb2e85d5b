package plan

import (
	"net/url"
	"slices"
	"strings"
	"testing"

	"golang.org/x/net/http/httpproxy"

	"rekindle/agent/config"
)

func TestTheProxyReachesEachProgramThatLeavesTheCluster(t *testing.T) {
	in := readCase(t, "master-aws")
	in.Config.Proxy = config.Proxy{URL: "http://alice:hunter2@proxy:3128", CA: "certificate"}
	in.Config.Kubernetes.EncryptionKeys = []string{"arn:aws:kms:eu-central-1:123456789012:key/1234abcd-12ab-34cd-56ef-1234567890ab"}
	p, err := Make(in)
	if err != nil {
		t.Fatal(err)
	}

	const env, ca = "/etc/rekindle/proxy.env", proxyCADir + "/ca.pem"
	var pods, readers, restarted []string
	for _, f := range p.Files {
		if strings.Contains(f.Content, "hunter2") && f.Mode != 0o600 {
			t.Errorf("%s has the password, and the mode %v", f.Path, f.Mode)
		}
		if name, ok := strings.CutPrefix(f.Path, manifestsDir+"/"); ok && strings.Contains(f.Content, "HTTPS_PROXY") && slices.Contains(f.Inputs, ca) {
			pods = append(pods, name)
		}
		if name, ok := strings.CutPrefix(f.Path, unitsDir+"/"); ok && strings.Contains(f.Content, "EnvironmentFile=-"+env) {
			readers = append(readers, name[:strings.Index(name, ".")])
		}
	}
	for _, u := range p.Units {
		if slices.Contains(u.Inputs, env) && slices.Contains(u.Inputs, ca) {
			restarted = append(restarted, strings.TrimSuffix(u.Name, ".service"))
		}
	}
	slices.Sort(restarted)

	if want := []string{"kube-apiserver.yaml", "kube-controller-manager.yaml", "kube-scheduler.yaml"}; !slices.Equal(pods, want) {
		t.Errorf("the pods %q have the proxy and its CA, want %q", pods, want)
	}
	if want := []string{"containerd", "kubelet", "rekindle-kms"}; !slices.Equal(readers, want) || !slices.Equal(restarted, want) {
		t.Errorf("the units %q read the proxy, and a change restarts %q; want %q", readers, restarted, want)
	}
}

func TestTrafficInsideTheClusterBypassesTheProxy(t *testing.T) {
	in := readCase(t, "master-aws")
	in.Config.Proxy = config.Proxy{URL: "http://proxy:3128", NoProxy: []string{".corp.example"}}
	m := newMaker(in)
	m.deriveData()
	m.data.Etcd.Servers = append(m.data.Etcd.Servers, "https://etcd.example:2379")
	env := proxyEnv(m.data)
	choose := (&httpproxy.Config{HTTPSProxy: env["HTTPS_PROXY"], NoProxy: env["NO_PROXY"]}).ProxyFunc()

	inside := slices.Concat(m.data.Etcd.Servers, []string{m.data.Kubernetes.APIEndpoint, m.data.Kubernetes.LocalEndpoint,
		"https://hook.shop.svc", "https://hook.shop.svc.cluster.local", "https://100.96.1.2", "https://192.168.3.4:10250", "https://[fd00:96::1]",
		"https://169.254.169.254", "https://169.254.170.23", "https://[fd00:ec2::254]", "https://127.0.0.1:3991", "https://git.corp.example"})
	for _, target := range append(inside, "https://registry.k8s.io", "https://sts.eu-central-1.amazonaws.com") {
		u, _ := url.Parse(target)
		proxy, err := choose(u)
		if want := !slices.Contains(inside, target); err != nil || (proxy != nil) != want {
			t.Errorf("%s takes the proxy %v (%v), want %t", target, proxy, err, want)
		}
	}
}
