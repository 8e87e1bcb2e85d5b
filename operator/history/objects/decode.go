package objects

import (
	"bytes"
	"errors"
	"fmt"
	"sync"

	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	appsv1 "k8s.io/api/apps/v1"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	batchv1 "k8s.io/api/batch/v1"
	certificatesv1 "k8s.io/api/certificates/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	flowcontrolv1 "k8s.io/api/flowcontrol/v1"
	networkingv1 "k8s.io/api/networking/v1"
	nodev1 "k8s.io/api/node/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	resourcev1 "k8s.io/api/resource/v1"
	schedulingv1 "k8s.io/api/scheduling/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"

	"rekindle/internal/stored"
)

// scheme has the stable APIs, which API servers store as protobuf. It is built on first use, so that no boot pays for it.
var scheme = sync.OnceValue(func() *runtime.Scheme {
	all := runtime.NewScheme()
	groups := runtime.SchemeBuilder{
		admissionregistrationv1.AddToScheme, appsv1.AddToScheme, autoscalingv1.AddToScheme, autoscalingv2.AddToScheme,
		batchv1.AddToScheme, certificatesv1.AddToScheme, coordinationv1.AddToScheme, corev1.AddToScheme,
		discoveryv1.AddToScheme, flowcontrolv1.AddToScheme, networkingv1.AddToScheme, nodev1.AddToScheme,
		policyv1.AddToScheme, rbacv1.AddToScheme, resourcev1.AddToScheme, schedulingv1.AddToScheme,
		storagev1.AddToScheme,
	}
	utilruntime.Must(groups.AddToScheme(all))
	return all
})

// Decode returns the object in a value that is not encrypted. Its errors do not quote the value.
func Decode(value []byte) (*unstructured.Unstructured, error) {
	value, err := stored.Object(value)
	if err != nil {
		return nil, err
	}

	o := new(unstructured.Unstructured)
	if !bytes.HasPrefix(value, []byte("k8s\x00")) {
		if o.UnmarshalJSON(value) != nil {
			return nil, errors.New("it is not an object in protobuf or JSON")
		}
		if o.GetAPIVersion() == "apiextensions.k8s.io/v1beta1" {
			upgradeDefinition(o)
		}
		return o, nil
	}

	typed, kind, err := protobuf.NewSerializer(scheme(), scheme()).Decode(value, nil, nil)
	if runtime.IsNotRegisteredError(err) {
		return nil, fmt.Errorf("it is stored as %s, and this release reads only stable APIs: get it from a clone", kind.GroupVersion())
	}
	if err != nil {
		return nil, err
	}
	o.Object, err = runtime.DefaultUnstructuredConverter.ToUnstructured(typed)
	return o, err
}
