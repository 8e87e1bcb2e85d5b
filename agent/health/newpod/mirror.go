package newpod

import (
	"context"
	"errors"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"rekindle/agent/kube"
)

// createMirror creates the pod's object in the API server, and gives the pod its UID. The returned function deletes the object, and reports
// whether the object was gone already. The kubelet deletes every mirror pod that has no static pod, also after the agent has died.
func (m machine) createMirror(ctx context.Context, t Target, p *pod) (remove func() (gone bool), err error) {
	own, _, _ := m.OwnNode.Get()
	if own == nil {
		return nil, errors.New("the node has no Node")
	}
	client, err := t.Client()
	if err != nil {
		return nil, err
	}
	created, err := kube.Write(ctx, client, kube.Pods, mirrorOf(p, own))
	if err != nil {
		return nil, err
	}

	p.uid = string(created.UID)
	return func() bool {
		err := client.Delete(ctx, kube.Pods, namespace, p.name, metav1.DeleteOptions{GracePeriodSeconds: new(int64(0))})
		if err != nil {
			m.Logger.Debug("new pod: its object is left to the kubelet", "error", err)
		}
		return apierrors.IsNotFound(err)
	}, nil
}

// mirrorOf returns a mirror pod, the only kind that a node may create (plugin/pkg/admission/noderestriction, admitPodCreate). The
// kubelet neither admits nor runs it. It meets the Pod Security Standard "restricted".
func mirrorOf(p *pod, own *corev1.Node) *corev1.Pod {
	return &corev1.Pod{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Pod"},
		ObjectMeta: metav1.ObjectMeta{
			Name:            p.name,
			Namespace:       namespace,
			Labels:          map[string]string{label: string(p.on)},
			Annotations:     map[string]string{corev1.MirrorPodAnnotationKey: p.uid},
			OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Node", Name: own.Name, UID: own.UID, Controller: new(true)}},
		},
		Spec: corev1.PodSpec{
			NodeName:    own.Name,
			Tolerations: []corev1.Toleration{{Operator: corev1.TolerationOpExists}},
			Containers: []corev1.Container{{Name: containerName, Image: p.image, SecurityContext: &corev1.SecurityContext{
				RunAsNonRoot:             new(true),
				AllowPrivilegeEscalation: new(false),
				Capabilities:             &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
				SeccompProfile:           &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
			}}},
		},
	}
}
