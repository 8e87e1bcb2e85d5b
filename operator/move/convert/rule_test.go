package convert

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var moreKops = flag.String("kops", "", "a glob for further inputs of kOps, such as its own test clusters")

// indifferent has the only fields whose values may have no effect, by reason.
var indifferent = map[string]string{
	"it names a format or an entry": `\.metadata\.|\.(apiVersion|kind)$|fileAssets\[\d+\]\.name$|apiEndpoints\[\d+\]\.name$|` +
		`etcdMembers\[\d+\]\.(name|instanceGroup)$|nodeLabels.kops.k8s.io/instancegroup$`,
	"the old tool's own parts end with it": `spec\.(channel|target|configBase|keyStore|secretStore|dnsZone|topology|compressUserData)\b|` +
		`backupStore$|manager\.(image|logLevel)$|apiServerCount$|certificatesDir$|ValidityPeriod$|encryption-provider-config.value$|` +
		`nodeTerminationHandler\.(version|\w+Request|managedASGTag|\w*SQS\w*)$`,
	"it stays as it is during a move": `spec\.(subnets\[\d+\]\.|networkCIDR|additionalNetworkCIDRs|nonMasqueradeCIDR|networking\.|kubeDNS.serverIP|` +
		`serviceAccountIssuerDiscovery|iam\.\w+ExternalPermissions)|^KubeProxyConfiguration|^ClusterConfiguration\.(dns|proxy)\b`,
	"the entry on the AMI covers it": `^InstanceGroup.*spec\.image$|containerd\.(runc\.)?version$|ssh(Access|KeyName)|^SSHCredential|^keyName$|` +
		`externalPolicies\.bastion|^kubernetesVersion$`,
}

var anyIndifferent = regexp.MustCompile(strings.Join(slices.Collect(maps.Values(indifferent)), "|"))

// outcome returns what the rules write or leave to a person, after change has seen the input's values.
func outcome(t *testing.T, tool string, data []byte, change func([]*field)) (string, *converter) {
	t.Helper()
	documents, err := parse(File{Data: data})
	if err != nil {
		t.Fatal(err)
	}
	change(leaves(&field{children: documents}))
	c, err := applyRules(tool, documents, Options{Name: "fallback"})
	if err != nil {
		return err.Error(), nil
	}
	settings, errSettings := c.render(c.settings)
	variables, err := c.terraform.render()
	return fmt.Sprint(string(settings), string(variables), c.Person, errSettings, err), c
}

var lastNumber = regexp.MustCompile(`^(v?[\d.]*?)(\d+)(-0|[a-zA-Z]*)$`)

// alter gives a field another value of its type.
func alter(f *field) {
	switch parts := lastNumber.FindStringSubmatch(f.text); {
	case f.kind == boolean:
		f.text = strconv.FormatBool(!f.isTrue())
	case parts != nil:
		n, _ := strconv.Atoi(parts[2])
		f.text = fmt.Sprint(parts[1], n+1, parts[3])
	default:
		f.text += "x"
	}
}

func isWithin(path string, e Entry) bool {
	rest, below := strings.CutPrefix(path, e.Field)
	return below && (rest == "" || rest[0] == '.' || rest[0] == '[')
}

func isExcused(path string, c *converter) bool {
	return anyIndifferent.MatchString(path) || slices.ContainsFunc(c.Person, func(e Entry) bool { return isWithin(path, e) }) ||
		slices.ContainsFunc(c.NotNeeded, func(e Entry) bool { return isWithin(path, e) && e.Note == overridden })
}

// Changing any value of an input changes the output, or the list for a person.
func TestEveryValueMatters(t *testing.T) {
	for _, tool := range Tools {
		names, _ := filepath.Glob("testdata/" + tool + "*.yaml")
		if more, _ := filepath.Glob(*moreKops); tool == Kops {
			names = append(names, more...)
		}

		for _, name := range names {
			data, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			var values []*field
			want, c := outcome(t, tool, data, func(all []*field) { values = all })
			for i, f := range values {
				if f.isEmpty() || isExcused(f.path, c) {
					continue
				}
				if got, _ := outcome(t, tool, data, func(all []*field) { alter(all[i]) }); got == want {
					t.Errorf("%s: nothing changes with %s", name, f.path)
				}
			}
		}
	}
}

// Each pair means the same to kOps.
func TestSameMeaningSameResult(t *testing.T) {
	const input = `{kind: Cluster, metadata: {name: prod}, spec: {subnets: [{name: a, id: subnet-a, type: Public}], %s}}
---
{kind: InstanceGroup, metadata: {name: a}, spec: {subnets: [a], %s}}`
	for _, pair := range [][2][]any{
		{{"", "role: Node"}, {"", "role: Node, minSize: 2, maxSize: 2, rootVolumeSize: 128, associatePublicIp: true"}},
		{{"", "role: Master"}, {"", "role: Master, minSize: 1, rootVolumeSize: 64, associatePublicIp: true"}},
		{{"", "role: Node, maxPrice: '1', mixedInstancesPolicy: {}"}, {"", "role: Node, maxPrice: '1', mixedInstancesPolicy: {onDemandAboveBase: 100}"}},
		{{"encryptionConfig: yes, kubeProxy: {enabled: No}", ""}, {"encryptionConfig: true, kubeProxy: {enabled: false}", ""}},
		{{"kubeAPIServer: {enableProfiling: on}", ""}, {"kubeAPIServer: {enableProfiling: true}", ""}},
		{{"kubeScheduler: {qps: 3140m}", ""}, {"kubeScheduler: {qps: 3.14}", ""}},
	} {
		short, _ := outcome(t, Kops, fmt.Appendf(nil, input, pair[0]...), func([]*field) {})
		long, _ := outcome(t, Kops, fmt.Appendf(nil, input, pair[1]...), func([]*field) {})
		if short != long {
			t.Errorf("%q gives\n%s\nbut %q gives\n%s", pair[0], short, pair[1], long)
		}
	}
}
