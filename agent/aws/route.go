package aws

import (
	"cmp"
	"context"
	"net/http"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"

	"rekindle/internal/egress"
)

// take makes the clients send their requests by a route.
func (c *Clients) take(route egress.Route) {
	client := c.unrouted
	if buildable, ok := client.(*awshttp.BuildableClient); ok {
		client = buildable.WithTransportOptions(route.Apply)
	}
	c.opts.Route = route
	c.plain = &http.Client{Transport: transportOf(client), CheckRedirect: noRedirect}
	c.cfg.HTTPClient = plainBodies{client}
}

// Through returns clients that take another route, except to S3 in the store's region, which is the node's own if empty. So whatever
// route a publication names, the node can still read the next one.
func (c *Clients) Through(route egress.Route, storeRegion string) *Clients {
	if route == c.opts.Route {
		return c
	}
	other := &Clients{opts: c.opts, cfg: c.cfg, unrouted: c.unrouted, domain: c.domain, many: c.many,
		toStore: c, storeRegion: cmp.Or(storeRegion, c.cfg.Region)}
	other.take(route)
	return other
}

// Route returns the clients' route.
func (c *Clients) Route() egress.Route { return c.opts.Route }

// ToStore returns the clients from which Through has made these, or else these.
func (c *Clients) ToStore() *Clients {
	if c.toStore == nil { // not cmp.Or: see docs/decisions/005
		return c
	}
	return c.toStore
}

// TryRoute is egress.Route.Try for STS, which every region has.
func (c *Clients) TryRoute(ctx context.Context) (proxy string, err error) {
	endpoint, err := c.STSEndpoint(ctx)
	if err != nil {
		return "", err
	}
	return c.opts.Route.Try(ctx, c.plain.Transport, endpoint.String())
}
