package machine

import (
	"context"
	"errors"
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/health/probe/reach"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/internal/egress"
	"rekindle/internal/human"
)

// proxyTimeout is how long a publication's proxy may take to answer. The roll-out tries again after a failure.
const proxyTimeout = 15 * time.Second

// checkProxy tries a publication's new route out of the cluster, and the services behind it. No probe of a trial would notice that the
// node can no longer pull images.
func checkProxy(ctx context.Context, now, next *node.Node) error {
	route := next.Clients.Route()
	if route == now.Clients.Route() {
		return nil
	}
	trying, cancel := context.WithTimeout(ctx, proxyTimeout)
	defer cancel()

	if route.Proxy != "" {
		if _, err := next.Clients.TryRoute(trying); err != nil && !egress.RefusesHost(err) { // not every node needs that host
			return errors.New(human.Join("; ", "its proxy: "+err.Error(), egress.Remedy(err)))
		}
	}
	if err := reach.Lost(ctx, cloudOf(next), now.Clients, next.Clients); err != nil {
		return fmt.Errorf("with its `proxy` the node would lose %w; let the proxy lead there, or correct proxy.noProxy", err)
	}
	if reflect.DeepEqual(now.Config.Proxy, next.Config.Proxy) {
		return nil // `env` has changed the route, and containerd may have another route
	}
	if err := egress.Lost(ctx, registriesOf(&next.Config, next.Want), now.Clients.Route(), route); err != nil {
		return fmt.Errorf("with its `proxy` the node would lose the registry %w; let the proxy lead there, or correct proxy.noProxy", err)
	}
	return nil
}

// registriesOf returns the URLs of the registries that a configuration names. The registry of Kubernetes' images counts only if neither
// the store nor another entry replaces it.
func registriesOf(c *config.Config, want *plan.Plan) (urls []string) {
	own, _, _ := strings.Cut(c.Kubernetes.ImageRepository, "/")
	served := c.Images.OnDemand || slices.ContainsFunc(want.Assets, func(a plan.Asset) bool { return path.Dir(a.Path) == plan.ImagesDir })

	for _, r := range c.Containerd.Registries {
		for _, mirror := range r.Mirrors {
			urls = append(urls, mirror.URL)
		}
		switch {
		case r.Server != "":
			urls = append(urls, r.Server)
		case len(r.Mirrors) == 0 && r.Host != "_default":
			urls = append(urls, "https://"+r.Host+"/v2/")
		}
		served = served || r.Host == own || r.Host == "_default" && len(r.Mirrors) > 0
	}

	if own != "" && !served {
		urls = append(urls, "https://"+own+"/v2/")
	}
	return urls
}
