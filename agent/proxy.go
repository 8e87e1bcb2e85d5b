package agent

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/egress"
	"rekindle/agent/human"
	"rekindle/agent/node"
	"rekindle/agent/probe/reach"
)

// proxyTimeout is how long a publication's proxy may take to answer. The roll-out tries again after a failure.
const proxyTimeout = 15 * time.Second

// checkProxy tries a publication's other way out, and the services behind it. No probe of a trial would notice that images cannot be pulled any more.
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
	if err := egress.Lost(ctx, registriesOf(&next.Config), now.Clients.Route(), route); err != nil {
		return fmt.Errorf("with its `proxy` the node would lose the registry %w; let the proxy lead there, or correct proxy.noProxy", err)
	}
	return nil
}

// registriesOf returns the URLs of the registries that a configuration names.
func registriesOf(c *config.Config) (urls []string) {
	if host, _, _ := strings.Cut(c.Kubernetes.ImageRepository, "/"); host != "" {
		urls = append(urls, "https://"+host+"/v2/")
	}
	for _, r := range c.Containerd.Registries {
		if r.Server != "" {
			urls = append(urls, r.Server)
		}
		for _, mirror := range r.Mirrors {
			urls = append(urls, mirror.URL)
		}
	}
	return urls
}
