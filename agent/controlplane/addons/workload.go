package addons

import (
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// pods counts the pods of a Deployment, a StatefulSet or a DaemonSet. Other objects want none.
type pods struct {
	wanted, updated, available int64
	old                        int64 // of an earlier template
	stale                      bool  // the controller has not seen the present spec
}

func podsOf(live *unstructured.Unstructured) (p pods) {
	if live == nil || live.GroupVersionKind().Group != "apps" {
		return p
	}
	count := func(field string) int64 {
		n, _, _ := unstructured.NestedInt64(live.Object, "status", field)
		return n
	}

	switch live.GetKind() {
	case "DaemonSet":
		p.wanted, p.updated = count("desiredNumberScheduled"), count("updatedNumberScheduled")
		p.available, p.old = count("numberAvailable"), count("currentNumberScheduled")-p.updated
	case "Deployment", "StatefulSet":
		p.wanted, _, _ = unstructured.NestedInt64(live.Object, "spec", "replicas")
		p.updated, p.available = count("updatedReplicas"), count("availableReplicas")
		p.old = count("replicas") - p.updated
	default:
		return p
	}

	p.stale = count("observedGeneration") < live.GetGeneration()
	return p
}

// areDown reports whether the workload serves nothing.
func (p pods) areDown() bool { return p.wanted > 0 && p.available == 0 }

// areRolledOut reports whether only pods of the present template are left, and all are available.
func (p pods) areRolledOut() bool {
	return !p.stale && p.old <= 0 && min(p.updated, p.available) >= p.wanted
}

func (p pods) String() string {
	if p.stale {
		return "its controller has not seen it yet"
	}
	return fmt.Sprintf("of %d pods, %d are updated and %d available", p.wanted, p.updated, p.available)
}
