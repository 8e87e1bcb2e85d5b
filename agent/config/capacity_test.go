package config

import "testing"

func TestPodCapacityFollowsTheControllerManager(t *testing.T) {
	const dual = "node: {ipFamily: dual}\n"
	flags := func(text string) string { return "controllerManager: {extraArgs: {" + text + "}}" }

	for name, c := range map[string]struct {
		more, kubernetes string
		want             int
	}{
		"the default":          {want: 8192},
		"one part":             {kubernetes: "podCIDRs: [10.42.0.0/24]", want: 1},
		"IPv6 alone":           {more: "node: {ipFamily: ipv6}\n", want: 65536},
		"IPv4 runs out first":  {more: dual, want: 8192},
		"IPv6 runs out first":  {more: dual, kubernetes: `podCIDRs: [10.42.0.0/16, "fd00:96::/60"]`, want: 16},
		"a mask":               {kubernetes: "podCIDRs: [10.42.0.0/24], " + flags("node-cidr-mask-size: 26"), want: 4},
		"a mask of one family": {more: dual, kubernetes: flags("node-cidr-mask-size-ipv6: 56"), want: 256},
		"too short a mask":     {kubernetes: flags("node-cidr-mask-size: 8")},
		"another network":      {kubernetes: flags("cluster-cidr: 10.42.0.0/22"), want: 4},
		"no allocation":        {kubernetes: flags("allocate-node-cidrs: false")},
		"the flag is removed":  {kubernetes: flags("allocate-node-cidrs: null")},
		"pods with ENIs":       {more: "node: {eniPods: true}\n"},
	} {
		r := Resolve(layer("cluster.yaml", "cluster: prod\nstore: s3://kube-store/prod\n"+c.more+"kubernetes: {"+c.kubernetes+"}\n"))
		if r.Config == nil {
			t.Fatalf("%s: %v", name, r.Problems)
		}
		if got := r.Config.PodCapacity().Nodes(); got != c.want {
			t.Errorf("%s: got room for %d nodes, want %d", name, got, c.want)
		}
	}
}
