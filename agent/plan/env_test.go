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
