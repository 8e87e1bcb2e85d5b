package finder

import (
	"context"
	"errors"

	"rekindle/agent/discovery/route53"
)

// openZone prepares this master to maintain the cluster's names in Route 53, if there is a zone.
func (f *finder) openZone(ctx context.Context) {
	d := f.settings.Discovery
	if d.Mode == "gossip" {
		return
	}
	err := errors.New("no clients")
	if f.cloud.Clients != nil {
		var api *route53.Client
		if api, err = route53.NewClient(ctx, f.cloud.Clients); err == nil {
			f.zone, err = route53.New(route53.Options{Cluster: f.settings.Cluster, ZoneID: d.ZoneID, ZoneName: d.ZoneName,
				API: api, Gone: f.gone, Logger: f.Logger})
		}
	}
	if err != nil {
		f.Logger.Warn("route53", "error", err)
	}
}

// maintainZone keeps the zone up to date until ctx ends.
func (f *finder) maintainZone(ctx context.Context) {
	if registry := f.Metrics.Registry(); registry != nil && registry.Register(f.zone) == nil {
		defer registry.Unregister(f.zone)
	}
	if err := f.zone.Run(ctx); err != nil && ctx.Err() == nil {
		f.Logger.Error("route53", "error", err)
	}
}
