package config

import (
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
	kubeletapis "k8s.io/kubelet/pkg/apis"
)

// Node configures how a node registers with Kubernetes.
type Node struct {
	// Name says whether the Node is named after the instance's ID or its private DNS name.
	Name string `yaml:"name,omitempty" oneof:"instance-id private-dns-name"`
	// IPFamily is the IP family of the whole cluster. A role or pool cannot change it.
	IPFamily string `yaml:"ipFamily,omitempty" oneof:"ipv4 ipv6 dual"`
	// Labels are the labels that the kubelet registers. In `kubernetes.io` and `k8s.io`, only those that a kubelet may set
	// itself are allowed. See docs/guides/labels.md.
	Labels map[string]string `yaml:"labels,omitempty"`
	// Taints are the taints that the kubelet registers. Each pair of key and effect must be unique.
	Taints []Taint `yaml:"taints,omitempty"`
	// MaxPods is how many pods the node takes, 1 to 1000. When absent, it is 110. With `eniPods` or the network mode `vpc`,
	// the default is as many as the addresses allow.
	MaxPods int `yaml:"maxPods,omitempty"`
	// ENIPods says that pods get VPC addresses from the Amazon VPC CNI plugin. It cannot be combined with `vpc` or `overlay`
	// in `network.mode`.
	ENIPods bool `yaml:"eniPods,omitempty"`
}

// Taint is registered by the kubelet with the node.
type Taint struct {
	// Key is the taint's key, such as `nvidia.com/gpu`. Required.
	Key string `yaml:"key"`
	// Value is the taint's value, at most 63 characters.
	Value string `yaml:"value,omitempty"`
	// Effect is what happens to pods that do not tolerate the taint. Required.
	Effect string `yaml:"effect" oneof:"NoSchedule PreferNoSchedule NoExecute"`
}

// Kubelet configures the kubelet.
type Kubelet struct {
	// ExtraArgs are flags for the kubelet, without their dashes. Empty text passes `--name=`, and `null` removes a flag of
	// the role.
	ExtraArgs map[string]*string `yaml:"extraArgs,omitempty"`
	// Config holds fields of KubeletConfiguration, which the kubelet merges last: `evictionHard: {memory.available: 200Mi}`.
	// The agent removes the kubelet's CPU and memory state files when the policy, a reservation or the instance type has
	// changed, because the kubelet would not start with them.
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
