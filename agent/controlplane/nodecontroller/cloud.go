package nodecontroller

import (
	"context"
	"slices"
	"strings"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"rekindle/agent/kube"
)

// cloudController is the name of the Lease that a cloud controller manager holds (k8s.io/cloud-provider/options), and part of the
// name of the workload that runs one, such as aws-cloud-controller-manager.
const cloudController = "cloud-controller-manager"

// A Lease is renewed every two seconds. One this old has no holder, or the clocks of two masters are far apart.
const staleLeaseAge = time.Minute

// How long the result is cached: normally, and while a Node is waiting for it.
const (
	cloudCacheTTL        = 30 * time.Second
	cloudCacheTTLWaiting = 3 * time.Second
)

var (
	daemonSets  = schema.GroupVersionResource{Group: "apps", Version: "v1", Resource: "daemonsets"}
	deployments = schema.GroupVersionResource{Group: "apps", Version: "v1", Resource: "deployments"}
)

// cloud remembers whether there is a cloud controller.
type cloud struct {
	last Cloud
	at   time.Time
}

// state queries the API server for a running or installed cloud controller.
func (c *cloud) state(ctx context.Context, client *kube.Client, waiting bool) Cloud {
	fresh := cloudCacheTTL
	if waiting || c.last == CloudUnknown {
		fresh = cloudCacheTTLWaiting
	}
	if c.at.IsZero() || time.Since(c.at) >= fresh {
		c.last, c.at = findCloud(ctx, client), time.Now()
	}
	return c.last
}

func findCloud(ctx context.Context, client *kube.Client) Cloud {
	const namespace = "kube-system"
	lease, err := kube.Get[coordinationv1.Lease](ctx, client, kube.Leases, namespace, cloudController)
	switch {
	case err != nil && !apierrors.IsNotFound(err):
		return CloudUnknown
	case err == nil && lease.Spec.RenewTime != nil && time.Since(lease.Spec.RenewTime.Time) < staleLeaseAge:
		return CloudRunning
	}
	for _, resource := range []schema.GroupVersionResource{daemonSets, deployments} {
		installed, err := kube.List[metav1.PartialObjectMetadata](ctx, client, resource, namespace, metav1.ListOptions{})
		if err != nil {
			return CloudUnknown
		}
		if slices.ContainsFunc(installed, func(o metav1.PartialObjectMetadata) bool { return strings.Contains(o.Name, cloudController) }) {
			return CloudStarting
		}
	}
	return CloudNone
}
