package images

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"rekindle/agent/apply"
	"rekindle/agent/host"
)

// manifestsDir holds the static pod manifests.
const manifestsDir = "/etc/kubernetes/manifests"

// Archives returns the image archives that this node fetched from the store.
func Archives(h *host.Host) (all []Archive, err error) {
	owned, err := apply.Owned(h, Dir)
	if err != nil {
		return nil, err
	}
	for _, p := range slices.Sorted(maps.Keys(owned)) {
		is, err := h.Stat(p)
		if err != nil {
			return nil, err
		}
		if is.Kind == apply.KindFile { // other entries are about to be dropped from the record
			all = append(all, Archive{Path: p, SHA256: owned[p]})
		}
	}
	return all, nil
}

// StaticPods returns the images of the node's static pods.
func StaticPods(h *host.Host) (names []string, err error) {
	files, err := h.List(manifestsDir)
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		p := path.Join(manifestsDir, file)
		if strings.HasPrefix(file, ".") { // the kubelet ignores them, too
			continue
		}
		data, err := h.Read(p)
		if err != nil {
			return nil, err
		}
		type container struct{ Image string }
		var pod struct {
			Spec struct{ InitContainers, Containers []container }
		}
		if err := yaml.Unmarshal(data, &pod); err != nil {
			return nil, fmt.Errorf("%s: %w", p, err)
		}
		for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
			names = append(names, c.Image)
		}
	}
	return names, nil
}
