package config

import (
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
	kubeletapis "k8s.io/kubelet/pkg/apis"
)

// Node configures how this node registers with Kubernetes.
type Node struct {
	// Name is "instance-id" or "private-dns-name".
	Name string `yaml:"name,omitempty" oneof:"instance-id private-dns-name"`
	// IPFamily is "ipv4", "ipv6" or "dual".
	IPFamily string            `yaml:"ipFamily,omitempty" oneof:"ipv4 ipv6 dual"`
	Labels   map[string]string `yaml:"labels,omitempty"`
	Taints   []Taint           `yaml:"taints,omitempty"`
	// MaxPods overrides the number derived from the instance type's ENI limits (1 to 1000).
	MaxPods int `yaml:"maxPods,omitempty"`
	// ENIPods derives max pods from the ENI limits (Amazon VPC CNI). Without it the default is 110.
	ENIPods bool `yaml:"eniPods,omitempty"`
}

// Taint is registered by the kubelet with the node.
type Taint struct {
	Key    string `yaml:"key"`
	Value  string `yaml:"value,omitempty"`
	Effect string `yaml:"effect" oneof:"NoSchedule PreferNoSchedule NoExecute"`
}

// Kubelet configures the kubelet.
type Kubelet struct {
	ExtraArgs map[string]*string `yaml:"extraArgs,omitempty"`
	// Config is a fragment of KubeletConfiguration; it becomes a drop-in that the kubelet merges last.
	Config map[string]any `yaml:"config,omitempty"`
}

func (v *validator) node() {
	n := v.config.Node
	if n.MaxPods < 0 || n.MaxPods > 1000 {
		v.fail("node.maxPods", fmt.Sprintf("%d is out of range", n.MaxPods), "write 1 to 1000, or leave it out")
	} else if n.MaxPods == 0 && v.isSet("node.maxPods") && !v.origins["node.maxPods"].null {
		v.fail("node.maxPods", "0 allows no pods", "write 1 to 1000, or leave it out")
	}
	for key, value := range n.Labels {
		path := childPath("node.labels", key)
		if len(validation.IsQualifiedName(key)) > 0 {
			v.failKey(path, "not a label key: "+quote(key), "write [PREFIX/]NAME: a DNS name, and at most 63 letters, digits, dashes, dots and underscores")
		} else if !KubeletMaySetLabel(key) {
			v.failKey(path, "the kubelet may not set this label and would refuse to start", "use a prefix of your own or node.kubernetes.io; the masters set node-role.kubernetes.io")
		}
		if len(validation.IsValidLabelValue(value)) > 0 {
			v.fail(path, "not a label value: "+quote(value), "write at most 63 letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit")
		}
	}
	for i, t := range n.Taints {
		v.taint(itemPath("node.taints", i), t)
	}
	uniqueBy(v, "node.taints", n.Taints, func(t Taint) string {
		if t.Key == "" {
			return ""
		}
		return t.Key + ":" + t.Effect
	}, "")
}

func (v *validator) taint(path string, t Taint) {
	if t.Key == "" {
		v.fail(path+".key", "a taint without a key", "set it")
	} else if len(validation.IsQualifiedName(t.Key)) > 0 {
		v.fail(path+".key", "not a taint key: "+quote(t.Key), "write [PREFIX/]NAME: a DNS name, and at most 63 letters, digits, dashes, dots and underscores")
	}
	if len(validation.IsValidLabelValue(t.Value)) > 0 {
		v.fail(path+".value", "not a taint value: "+quote(t.Value), "write at most 63 letters, digits, dashes, dots and underscores")
	}
	if t.Effect == "" {
		v.fail(path+".effect", "a taint without an effect", "write NoSchedule, PreferNoSchedule or NoExecute")
	}
}

// KubeletMaySetLabel reports whether a kubelet may set the label on its own Node. NodeRestriction allows only some labels in the
// Kubernetes domains.
func KubeletMaySetLabel(key string) bool {
	prefix, _, prefixed := strings.Cut(key, "/")
	reserved := strings.HasSuffix("."+prefix, ".kubernetes.io") || strings.HasSuffix("."+prefix, ".k8s.io")
	return !prefixed || !reserved || kubeletapis.IsKubeletLabel(key)
}
