package plan

import (
	"net/netip"
	"testing"

	"rekindle/agent/config"
	"rekindle/agent/facts"
)

func TestExempted(t *testing.T) {
	const own = "localhost,127.0.0.0/8,::1,169.254.169.254,fd00:ec2::254,.internal.prod,.svc,.cluster.local,api.internal.prod,10.0.0.0/16,100.64.0.0/13,100.96.0.0/11"
	for name, c := range map[string]struct {
		env          map[string]string
		upper, lower string
	}{
		"no proxy":              {env: map[string]string{"NO_PROXY": "x"}, upper: "x"},
		"a proxy":               {env: map[string]string{"HTTPS_PROXY": "http://p"}, upper: own},
		"as curl reads it":      {env: map[string]string{"https_proxy": "http://p", "no_proxy": "a, b"}, lower: "a,b," + own},
		"both":                  {env: map[string]string{"http_proxy": "http://p", "no_proxy": "a", "NO_PROXY": "b"}, upper: "b," + own, lower: "a," + own},
		"nothing by the proxy":  {env: map[string]string{"HTTPS_PROXY": "http://p", "NO_PROXY": "*"}, upper: "*"},
		"the operator's, first": {env: map[string]string{"HTTPS_PROXY": "http://p", "NO_PROXY": own + ",z"}, upper: own + ",z"},
	} {
		d := &Data{Cluster: "prod", Instance: facts.Instance{VPCCIDRs: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/16")}}}
		d.Kubernetes.APIEndpoint = "https://api.internal.prod:6443"
		d.Config = config.Config{Env: c.env}
		d.Config.Kubernetes.ClusterDomain = "cluster.local"
		d.Config.Kubernetes.ServiceCIDRs, d.Config.Kubernetes.PodCIDRs = []string{"100.64.0.0/13"}, []string{"100.96.0.0/11"}
		before := len(c.env)
		got := envWithNoProxy(d)
		if got["NO_PROXY"] != c.upper || got["no_proxy"] != c.lower {
			t.Errorf("%s: %q, %q", name, got["NO_PROXY"], got["no_proxy"])
		}
		if len(c.env) != before {
			t.Errorf("%s: the configuration was changed", name)
		}
	}
}

func TestTunables(t *testing.T) {
	kubelet := File{Path: "/etc/kubernetes/kubelet.yaml", Content: "kind: KubeletConfiguration\nprotectKernelDefaults: true\n"}
	sysctl := func(name, text string) File { return File{Path: "/etc/sysctl.d/" + name, Content: text} }
	for name, c := range map[string]struct {
		files []File
		bad   int
	}{
		"as wanted":                 {[]File{kubelet, sysctl("90.conf", "vm.overcommit_memory = 1\nkernel.panic=10\n")}, 0},
		"two that are not":          {[]File{kubelet, sysctl("90.conf", "vm/overcommit_memory=0\n-kernel.panic = 5\n# vm.panic_on_oom = 1\n")}, 2},
		"the last file holds":       {[]File{kubelet, sysctl("95.conf", "kernel.panic = 10\n"), sysctl("90.conf", "kernel.panic = 5\n")}, 0},
		"the last file spoils it":   {[]File{kubelet, sysctl("95.conf", "kernel.panic = 5\n"), sysctl("90.conf", "kernel.panic = 10\n")}, 1},
		"nobody insists":            {[]File{sysctl("90.conf", "vm.overcommit_memory = 0\n")}, 0},
		"others are the operator's": {[]File{kubelet, sysctl("90.conf", "vm.swappiness = 0\n")}, 0},
	} {
		if errs := checkTunables(&Plan{Files: c.files}); len(errs) != c.bad {
			t.Errorf("%s: %v", name, errs)
		}
	}
}
