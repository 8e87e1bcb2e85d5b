package plan

import (
	"errors"

	"sigs.k8s.io/yaml"
)

// renderedPod is a static pod that is being changed. It keeps the fields that this agent does not know.
type renderedPod struct {
	document, spec mapping
	container      mapping // the first
}

func parsePod(text string) (renderedPod, error) {
	var pod renderedPod
	if err := yaml.Unmarshal([]byte(text), &pod.document); err != nil {
		return pod, err
	}

	pod.spec, _ = pod.document["spec"].(mapping)
	if containers, _ := pod.spec["containers"].([]any); len(containers) > 0 {
		pod.container, _ = containers[0].(mapping)
	}
	if pod.container == nil {
		return pod, errors.New("the pod has no container")
	}
	return pod, nil
}

// mount shows a path of the node at the same place in the container.
func (p renderedPod) mount(volume string, hostPath mapping, readOnly bool) {
	addItem(p.spec, "volumes", mapping{"name": volume, "hostPath": hostPath})
	addItem(p.container, "volumeMounts", mapping{"name": volume, "mountPath": hostPath["path"], "readOnly": readOnly})
}

func (p renderedPod) setEnv(name, value string) {
	addItem(p.container, "env", mapping{"name": name, "value": value})
}

func (p renderedPod) text() (string, error) {
	data, err := yaml.Marshal(p.document)
	return string(data), err
}

func addItem(to mapping, list string, item mapping) {
	items, _ := to[list].([]any)
	to[list] = append(items, item)
}
