package addons

import (
	"context"
	"strings"
	"time"

	"rekindle/internal/sleep"
)

// policyDelay is how long the API servers get to enforce a changed mutating policy. Each compiles its policies once a second
// (k8s.io/apiserver, pkg/admission/plugin/policy/generic), and none reports when it has. More of it delays the later add-ons. With
// too little, their pods are created without the mutation, such as their identity, and lack it for life.
const policyDelay = 3 * time.Second

// policies tracks the mutating admission policies and their bindings.
type policies struct {
	versions map[identity]string // the resource versions that this master has seen
	enforced time.Time           // when the last change is in effect
}

func (o *object) isMutatingPolicy() bool {
	kind := o.GroupVersionKind()
	return kind.Group == "admissionregistration.k8s.io" && strings.HasPrefix(kind.Kind, "MutatingAdmissionPolicy")
}

// record notes the version of an applied object. A version that is new to this master may be new to the API servers too.
func (p *policies) record(o *object, version string) {
	id := o.entry().identity()
	if o.isMutatingPolicy() && p.versions[id] != version {
		p.versions[id], p.enforced = version, time.Now().Add(policyDelay)
	}
}

// await returns when all recorded policies are in effect.
func (p *policies) await(ctx context.Context) error {
	if left := time.Until(p.enforced); left > 0 {
		return sleep.For(ctx, left)
	}
	return nil
}
