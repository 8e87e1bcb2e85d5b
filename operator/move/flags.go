package move

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"rekindle/agent/plan"
)

// Flags are a program's flags, with a value for each time that one is given.
type Flags map[string][]string

// flagsOf reads the flags of a pod's container with that name. kOps starts it through go-runner, whose own flags do no harm.
func flagsOf(pod corev1.Pod, name string) Flags {
	at := slices.IndexFunc(pod.Spec.Containers, func(c corev1.Container) bool { return c.Name == name })
	if at < 0 {
		return nil
	}

	flags := Flags{}
	words := slices.Concat(pod.Spec.Containers[at].Command, pod.Spec.Containers[at].Args)
	for i, word := range words {
		flag, value, joined := strings.Cut(strings.TrimPrefix(word, "--"), "=")
		switch {
		case !strings.HasPrefix(word, "--"):
			continue
		case joined:
		case i+1 < len(words) && !strings.HasPrefix(words[i+1], "-") && !strings.HasPrefix(words[i+1], "/usr/"):
			value = words[i+1]
		default:
			value = "true"
		}
		flags[flag] = append(flags[flag], value)
	}
	return flags
}

// plannedFlags returns the flags of a static pod in a plan.
func plannedFlags(p *plan.Plan, name string) Flags {
	var pod corev1.Pod
	at := slices.IndexFunc(p.Files, func(f plan.File) bool { return f.Path == "/etc/kubernetes/manifests/"+name+".yaml" })
	if at < 0 || yaml.Unmarshal([]byte(p.Files[at].Content), &pod) != nil {
		return nil
	}
	return flagsOf(pod, name)
}

// list returns the items of a flag that may be repeated or have commas, or else the defaults.
func (f Flags) list(name string, defaults ...string) (items []string) {
	for _, value := range f[name] {
		items = append(items, strings.FieldsFunc(value, func(r rune) bool { return r == ',' })...)
	}
	if items == nil {
		return defaults
	}
	return items
}
