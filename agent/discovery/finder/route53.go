package finder

import (
	"context"
	"errors"

	"rekindle/agent/discovery/route53"
)

// startRoute53 makes this master maintain the cluster's names in Route 53, if there is a zone.
func (f *finder) startRoute53() {
	d := f.n.Config.Discovery
	if d.Mode == "gossip" {
		return
	}
	err := errors.New("no clients")
	if f.n.Clients != nil {
		var api *route53.Client
		if api, err = route53.NewClient(context.Background(), f.n.Clients); err == nil {
			f.zone, err = route53.New(route53.Options{Cluster: f.n.Config.Cluster, ZoneID: d.ZoneID, ZoneName: d.ZoneName,
				API: api, Gone: f.gone, Logger: f.Logger})
		}
	}
	if err != nil {
		f.Logger.Warn("route53", "error", err)
		return
	}
	if r := f.Metrics.Registry(); r != nil {
		_ = r.Register(f.zone) // an earlier boot attempt may have registered the same metrics
	}
	f.Spawn(func(ctx context.Context) {
		if err := f.zone.Run(ctx); err != nil && ctx.Err() == nil {
			f.Logger.Error("route53", "error", err)
		}
	})
}
