package nodecontroller

import (
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"rekindle/agent/facts"
)

// The tags by which the cluster autoscaler learns the labels and taints of a new node. kOps writes them, too, and its controller
// reads labels from them.
const (
	tagLabel = "k8s.io/cluster-autoscaler/node-template/label/" // + key = value
	tagTaint = "k8s.io/cluster-autoscaler/node-template/taint/" // + key = value:effect
)

// Tags for the same without a slash in the key, which EC2 refuses if the instance metadata has tags. The rest of the key is any name.
const (
	tagPlainLabel = "rekindle:label:" // + name = key=value
	tagPlainTaint = "rekindle:taint:" // + name = key=value:effect, or key:effect
)

// tagSpec holds the labels and taints that an instance's tags specify.
type tagSpec struct {
	labels map[string]string
	taints []corev1.Taint // by key
}

// fromTags parses tags. It skips invalid labels and taints, which would make Kubernetes reject the whole patch.
func fromTags(tags map[string]string) tagSpec {
	w := tagSpec{labels: map[string]string{}}
	if _, role, err := facts.ParseTags(tags); err == nil && role == "master" {
		w.labels[LabelControlPlane] = ""
	} else if err == nil && role != "" {
		w.labels["node-role.kubernetes.io/"+role] = ""
	}
	for tag, value := range inAutoscalerForm(tags) {
		if key, ok := strings.CutPrefix(tag, tagLabel); ok && validLabel(key, value) {
			w.labels[key] = value
		}
		if key, ok := strings.CutPrefix(tag, tagTaint); ok {
			value, effect, _ := strings.Cut(value, ":")
			known := []corev1.TaintEffect{corev1.TaintEffectNoSchedule, corev1.TaintEffectPreferNoSchedule, corev1.TaintEffectNoExecute}
			if validLabel(key, value) && slices.Contains(known, corev1.TaintEffect(effect)) {
				w.taints = append(w.taints, corev1.Taint{Key: key, Value: value, Effect: corev1.TaintEffect(effect)})
			}
		}
	}
	slices.SortFunc(w.taints, func(a, b corev1.Taint) int { return strings.Compare(a.Key, b.Key) })
	return w
}

// inAutoscalerForm returns the tags with those for labels and taints rewritten to the cluster autoscaler's form, which has precedence.
func inAutoscalerForm(tags map[string]string) map[string]string {
	all := map[string]string{}
	for _, tag := range slices.Sorted(maps.Keys(tags)) {
		switch text := tags[tag]; {
		case strings.HasPrefix(tag, tagPlainLabel):
			key, value, _ := strings.Cut(text, "=")
			all[tagLabel+key] = value
		case strings.HasPrefix(tag, tagPlainTaint):
			pair, effect, _ := strings.Cut(text, ":")
			key, value, _ := strings.Cut(pair, "=")
			all[tagTaint+key] = value + ":" + effect
		}
	}
	maps.Copy(all, tags)
	return all
}

func validLabel(key, value string) bool {
	return len(validation.IsQualifiedName(key))+len(validation.IsValidLabelValue(value)) == 0
}
