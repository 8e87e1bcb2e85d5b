package route53

import (
	"context"
	"fmt"
	"strings"
)

// findZone finds the private zone that holds the cluster's names: by its id, by its name, or the one with the longest
// name that contains them.
func (r *Reconciler) findZone(ctx context.Context) (Zone, error) {
	if r.o.ZoneID != "" {
		return r.zoneByID(ctx)
	}
	if r.o.ZoneName != "" {
		z, err := r.zoneByName(ctx, fqdn(r.o.ZoneName))
		if err != nil {
			return Zone{}, err
		}
		return z, r.checkDomain(z)
	}
	var public error
	for name := r.domain; name != ""; _, name, _ = strings.Cut(name, ".") {
		z, err := r.zoneByName(ctx, name)
		if err == nil {
			return z, nil
		}
		switch stateOf(err) {
		case Missing:
		case Unfit:
			if z.ID == "" {
				return Zone{}, err
			}
			public = err // a parent domain may have a private zone
		default:
			return Zone{}, err
		}
	}
	if public != nil {
		return Zone{}, public
	}
	return Zone{}, missing("create a private hosted zone for it, or leave Route 53 out: gossip works without it",
		"no hosted zone contains %s", r.domain)
}

func (r *Reconciler) zoneByID(ctx context.Context) (Zone, error) {
	var z Zone
	id := strings.TrimPrefix(r.o.ZoneID, "/hostedzone/")
	err := r.request(ctx, "GetHostedZone", func(ctx context.Context) (err error) {
		z, err = r.o.API.Zone(ctx, id)
		return err
	})
	if err != nil {
		return Zone{}, fmt.Errorf("zone %s: %w", id, err)
	}
	if !z.Private {
		return Zone{}, publicOnly(z)
	}
	return z, r.checkDomain(z)
}

// zoneByName finds the private zone with exactly this name. If there is only a public zone, it returns that zone and an error.
func (r *Reconciler) zoneByName(ctx context.Context, name string) (Zone, error) {
	var zones []Zone
	err := r.request(ctx, "ListHostedZonesByName", func(ctx context.Context) (err error) {
		zones, err = r.o.API.ZonesNamed(ctx, name)
		return err
	})
	if err != nil {
		return Zone{}, fmt.Errorf("zone %s: %w", name, err)
	}
	var private []string
	var found, public Zone
	for _, z := range zones {
		if z.Private {
			private, found = append(private, z.ID), z
		} else {
			public = z
		}
	}
	switch {
	case len(private) == 1:
		return found, nil
	case len(private) > 1:
		return Zone{}, unfit("set discovery.zoneID to the one that the cluster's VPC uses",
			"%d private zones are called %s: %s", len(private), name, strings.Join(private, ", "))
	case public.ID != "":
		return public, publicOnly(public)
	}
	return Zone{}, missing("create a private hosted zone of that name, or correct the name", "no hosted zone is called %s", name)
}

func publicOnly(z Zone) error {
	return unfit("name a private hosted zone: private addresses do not belong in a public one",
		"zone %s (%s) is public", z.ID, z.Name)
}

func (r *Reconciler) checkDomain(z Zone) error {
	if below(r.domain, z.Name) {
		return nil
	}
	return unfit("name a private zone that contains the cluster's domain", "zone %s is called %s and cannot hold %s", z.ID, z.Name, r.domain)
}
