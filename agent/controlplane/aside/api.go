package aside

import (
	"context"
	"os"
	"strings"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/utils/ptr"

	"rekindle/agent/kube"
	"rekindle/internal/sleep"
)

const (
	// askLimit bounds a question to the local API server.
	askLimit = 3 * time.Second
	// renewsWithin is longer than the two seconds in which a living holder renews its Lease, also with jitter.
	renewsWithin = 3 * time.Second
)

var endpointSlices = schema.GroupVersionResource{Group: "discovery.k8s.io", Version: "v1", Resource: "endpointslices"}

// IsAlone reports whether the Service `kubernetes` is known to have no other API server.
func (m *Master) IsAlone(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	client, err := m.Admin()
	if err != nil {
		return false
	}

	type slice struct {
		Endpoints []any `json:"endpoints"`
	}
	servers, err := kube.Get[slice](ctx, client, endpointSlices, "default", "kubernetes")
	return err == nil && len(servers.Endpoints) == 1
}

// releaseLease frees the Lease of a component that has exited here. The controller manager does not do that, so no controller would run
// for 15 s. A holder is named after its host, and hosts can share a name: the write fails if the holder has renewed meanwhile.
func (m *Master) releaseLease(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, renewsWithin+2*askLimit)
	defer cancel()
	client, err := m.Admin()
	if err != nil {
		return err
	}
	hostname, err := os.Hostname()
	if err != nil {
		return err
	}

	lease, err := kube.Get[coordinationv1.Lease](ctx, client, kube.Leases, "kube-system", name)
	if err == nil && strings.HasPrefix(ptr.Deref(lease.Spec.HolderIdentity, ""), hostname+"_") {
		_ = sleep.For(ctx, renewsWithin) // the write fails if ctx has ended
		lease.Spec.HolderIdentity = new("")
		_, err = kube.Write(ctx, client, kube.Leases, lease)
	}
	if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
		return nil
	}
	return err
}
