package addons

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"rekindle/agent/kube"
)

func (o *object) isNamespace(name string) bool {
	return o.GetKind() == "Namespace" && o.GetName() == name
}

// ensureNamespace creates an object's namespace if it is missing, as `helm install --create-namespace` does. It leaves that to a file
// that defines the namespace, or may define it, because its labels may be what restricts the pods.
func (r *round) ensureNamespace(ctx context.Context, o *object) error {
	name := o.GetNamespace()
	defined := slices.ContainsFunc(r.all, func(other *object) bool {
		return other.isNamespace(name) && (slices.Contains(r.objects, other) || r.isStopped(other.File))
	})
	if name == "" || defined || slices.ContainsFunc(r.order, r.broken) {
		return nil
	}
	if _, err := kube.Get[corev1.Namespace](ctx, r.client, kube.Namespaces, "", name); !apierrors.IsNotFound(err) {
		return err
	}

	r.logger.Info("creating an add-on's namespace", "namespace", name, "file", o.File)
	_, err := kube.Write(ctx, r.client, kube.Namespaces, &corev1.Namespace{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Namespace"}, ObjectMeta: metav1.ObjectMeta{Name: name},
	})
	if apierrors.IsAlreadyExists(err) {
		return nil
	}
	return err
}
