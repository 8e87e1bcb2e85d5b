package witness

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"k8s.io/klog/v2"

	"rekindle/internal/sleep"
)

const leaseDuration = 15 * time.Second

var errLeaseLost = errors.New("the controller does not hold its Lease")

// controller holds a Lease with the timings of Kubernetes' own controllers, which exit when they lose it.
type controller struct {
	lease  string
	holds  atomic.Bool
	untold atomic.Bool // it has lost the Lease since the last check
}

// startController starts a controller, and returns the witness that fails when it loses its Lease.
func (g *Group) startController(ctx context.Context, route *Route) Check {
	holder, c := &controller{lease: g.object + "-" + strings.ToLower(route.Name)}, &client{route: route}
	g.running.Go(func() {
		for sleep.About(ctx, 250*time.Millisecond) == nil {
			if err := c.use(holder.lead); !errors.Is(err, ErrMoved) {
				holder.holds.Store(false)
				holder.untold.Store(true)
			}
		}
	})
	return Check{Name: route.Name + ": Lease", Pause: time.Second, Do: holder.check}
}

// lead returns when the Lease is lost.
func (c *controller) lead(ctx context.Context, api kubernetes.Interface) error {
	leaderelection.RunOrDie(klog.NewContext(ctx, klog.Logger{}), leaderelection.LeaderElectionConfig{
		Lock: &resourcelock.LeaseLock{
			LeaseMeta:  metav1.ObjectMeta{Namespace: Namespace, Name: c.lease},
			Client:     api.CoordinationV1(),
			LockConfig: resourcelock.ResourceLockConfig{Identity: "witness"},
		},
		LeaseDuration: leaseDuration,
		RenewDeadline: 10 * time.Second,
		RetryPeriod:   2 * time.Second,
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: func(context.Context) { c.holds.Store(true) },
			OnStoppedLeading: func() {},
		},
	})
	return errLeaseLost
}

func (c *controller) check(context.Context) error {
	if c.untold.Swap(false) || !c.holds.Load() {
		return errLeaseLost
	}
	return nil
}
