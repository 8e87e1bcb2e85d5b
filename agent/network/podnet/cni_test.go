package podnet

import (
	"net/netip"
	"os"
	"reflect"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v4"
)

func prefixes(texts ...string) (all []netip.Prefix) {
	for _, text := range texts {
		all = append(all, netip.MustParsePrefix(text))
	}
	return all
}

// The networks of one IP family form one range set, and a pod gets one address from each set.
func TestConfig(t *testing.T) {
	n := Network{Node: "i-0abc", MTU: 9001, Pods: prefixes("10.0.16.64/28", "10.0.16.80/28", "2001:db8:0:1:2::/80")}
	data, err := n.Config()
	if err != nil {
		t.Fatal(err)
	}
	want := `{
  "cniVersion": "1.0.0",
  "name": "rekindle",
  "rekindleNode": "i-0abc",
  "plugins": [
    {
      "type": "ptp",
      "mtu": 9001,
      "ipam": {
        "type": "host-local",
        "dataDir": "/run/cni-ipam",
        "ranges": [
          [
            {
              "subnet": "10.0.16.64/28"
            },
            {
              "subnet": "10.0.16.80/28"
            }
          ],
          [
            {
              "subnet": "2001:db8:0:1:2::/80"
            }
          ]
        ],
        "routes": [
          {
            "dst": "0.0.0.0/0"
          },
          {
            "dst": "::/0"
          }
        ]
      }
    },
    {
      "type": "portmap",
      "capabilities": {
        "portMappings": true
      }
    }
  ]
}
`
	if diff := cmp.Diff(want, string(data)); diff != "" {
		t.Error(diff)
	}
	if got, own := Parse(data); !own || !reflect.DeepEqual(got, n) {
		t.Errorf("read back: %+v, own %t", got, own)
	}
}

func TestNoPods(t *testing.T) {
	if data, err := (Network{Node: "i-0abc"}).Config(); err == nil {
		t.Errorf("a network without addresses: %s", data)
	}
}

func TestForeign(t *testing.T) {
	for name, text := range map[string]string{
		"empty":         "",
		"another CNI's": `{"cniVersion":"1.0.0","name":"cbr0","plugins":[{"type":"flannel"}]}`,
		"an operator's": `{"cniVersion":"1.0.0","name":"rekindle","plugins":[{"type":"ptp","ipam":{"type":"host-local","ranges":[[{"subnet":"10.1.0.0/24"}]]}}]}`,
		"no plugins":    `{"name":"rekindle","rekindleNode":"i-0abc"}`,
	} {
		if n, own := Parse([]byte(text)); own {
			t.Errorf("%s: taken for the agent's own: %+v", name, n)
		}
	}
}

// The portmap plugin runs iptables for pods with a hostPort, and neither Debian nor Amazon Linux 2023 installs it by default.
func TestPackagesBringIptables(t *testing.T) {
	data, err := os.ReadFile("../../../systemd/nfpm.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var packages struct {
		Overrides map[string]struct{ Recommends []string }
	}
	if err := yaml.Unmarshal(data, &packages); err != nil {
		t.Fatal(err)
	}
	for kind, name := range map[string]string{"deb": "iptables", "rpm": "iptables-nft"} {
		if got := packages.Overrides[kind].Recommends; !slices.Contains(got, name) {
			t.Errorf("the %s recommends %q and not %s", kind, got, name)
		}
	}
}
