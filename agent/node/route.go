package node

import (
	"cmp"
	"strings"

	"rekindle/agent/config"
	"rekindle/internal/egress"
)

// RouteOf returns the agent's way out of the cluster. A proxy in `env` is only a fallback: it may be meant for images alone, and refuse AWS.
func RouteOf(c *config.Config) egress.Route {
	route, direct := egress.Route{Proxy: c.Proxy.URL, CA: c.Proxy.CA}, c.Proxy.Bypassed()
	if route.Proxy == "" {
		route.Fallback = cmp.Or(c.Env["HTTPS_PROXY"], c.Env["https_proxy"])
		direct = append(direct, cmp.Or(c.Env["NO_PROXY"], c.Env["no_proxy"]))
	}
	if route.Proxy != "" || route.Fallback != "" {
		route.NoProxy = strings.Join(direct, ",")
	}
	return route
}
