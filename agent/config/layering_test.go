package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestLayersAddUpOrSaySo(t *testing.T) {
	const keyA, keyB = "arn:aws:kms:us-east-1:123456789012:key/11111111-1111-1111-1111-111111111111",
		"arn:aws:kms:us-east-1:123456789012:key/22222222-2222-2222-2222-222222222222"
	taints := func(c *Config) any { return c.Node.Taints }
	names := func(c *Config) any { return c.PKI.Names }
	keys := func(c *Config) any { return c.Kubernetes.EncryptionKeys }
	for name, c := range map[string]struct {
		image, published, userData string
		of                         func(*Config) any
		want, hidden               string
	}{
		"names": {published: "pki: {names: [a.example, b.example]}", userData: "pki: {names: [b.example, c.example]}",
			of: names, want: "[a.example b.example c.example]"},
		"a pool's taints": {published: "node: {taints: [{key: all, effect: NoSchedule}]}\npools: {gpu: {node: {taints: [{key: a, effect: NoSchedule}]}}}",
			userData: "pool: gpu\nnode: {taints: [{key: b, effect: NoExecute}]}", of: taints, want: "[{a  NoSchedule} {b  NoExecute}]"},
		"the same taint": {published: "node: {taints: [{key: a, value: x, effect: NoSchedule}]}",
			userData: "node: {taints: [{key: a, value: z, effect: NoSchedule}]}", of: taints, want: "[{a z NoSchedule}]", hidden: "node.taints"},
		"a cleared list": {published: "pki: {names: [a.example]}", userData: "pki: {names: []}", of: names, want: "[]", hidden: "pki.names"},
		"an older key": {published: "kubernetes: {encryptionKeys: [" + keyA + ", " + keyB + "]}", userData: "kubernetes: {encryptionKeys: [" + keyA + "]}",
			of: keys, want: "[" + keyA + " " + keyB + "]"},
		"another first key": {published: "kubernetes: {encryptionKeys: [none, " + keyB + "]}", userData: "kubernetes: {encryptionKeys: [" + keyA + "]}",
			of: keys, want: "[" + keyA + " " + keyB + "]", hidden: "kubernetes.encryptionKeys"},
		"the image's list": {image: "pki: {names: [a.example]}", published: "pki: {names: [b.example]}", userData: "role: master",
			of: names, want: "[b.example]"},
		"a value": {published: "health: {mode: report}\nrole: minion", userData: "health: {mode: replace}\nrole: master",
			of: func(c *Config) any { return c.Health.Mode }, want: "replace", hidden: "health.mode"},
		"an equal value": {published: "health: {mode: replace}", userData: "health: {mode: replace}",
			of: func(c *Config) any { return c.Health.Mode }, want: "replace"},
		"a flag": {published: "kubelet: {extraArgs: {v: 3}, config: {maxPods: 9}}", userData: "kubelet: {extraArgs: {v: null}, config: {podsPerCore: 1}}",
			of: func(c *Config) any { return c.Kubelet.Config }, want: "map[maxPods:9 podsPerCore:1]", hidden: "kubelet.extraArgs.v"},
	} {
		r := Resolve(Layer{Name: "/etc/rekindle/a.yaml", Data: []byte(c.image), OfImage: true},
			Layer{Name: "s3://b/cluster.yaml", Data: []byte(c.published)}, Layer{Name: "user-data", Data: []byte(c.userData)})
		var hidden []string
		for _, p := range r.Problems {
			if !strings.Contains(p.String(), "cluster.yaml:1:") || !strings.Contains(p.Message, "user-data overrides") {
				t.Errorf("%s: got %s", name, p)
			}
			hidden = append(hidden, p.Path)
		}
		if got := fmt.Sprint(c.of(r.Readable)); got != c.want || strings.Join(hidden, " ") != c.hidden {
			t.Errorf("%s: got %s and warnings of %q, want %s and %q", name, got, hidden, c.want, c.hidden)
		}
	}
}

func TestAMistakeInAnInheritedItemKeepsItsPlace(t *testing.T) {
	_, problems := Load(Layer{Name: "cluster.yaml", Data: []byte("join:\n  iamRoles:\n  - same\n  - 'b*'")},
		Layer{Name: "user-data", Data: []byte("join: {iamRoles: [same, 'c*']}")})
	if got := problems.Error(); !strings.Contains(got, "cluster.yaml:4:5: join.iamRoles[0]") || !strings.Contains(got, "user-data:1:25: join.iamRoles[2]") {
		t.Errorf("got %s, want each pattern at its own line", got)
	}
}
