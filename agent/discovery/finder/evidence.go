package finder

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"io/fs"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"rekindle/agent/discovery"
	"rekindle/agent/discovery/grant"
	"rekindle/agent/etcd"
	"rekindle/agent/node"
	"rekindle/agent/pki"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/agent/versions"
)

// evidencePath has the grants and the store's lists for the next start, which may find neither a master nor the store.
const evidencePath = "/var/lib/rekindle/gossip/evidence.json"

// savedEvidence is the content of evidencePath. Fields are only ever added.
type savedEvidence struct {
	Cluster string       `json:"cluster"`
	Listed  grant.Listed `json:"listed"`
	Grants  []byte       `json:"grants"`
	// Current is when the node last followed the grants, rounded down to saveEvery. It is zero while some are withheld.
	Current time.Time `json:"current,omitzero"`
}

// saveEvery is how often a node saves unchanged evidence, to record that it still runs.
const saveEvery = grant.MissedAfter / 2

// evidence returns what this node knows now.
func (f *finder) evidence() grant.Evidence {
	f.mu.Lock()
	listed := f.listed
	f.mu.Unlock()
	return grant.Evidence{Grants: f.book.Grants(), Listed: listed, Pods: networks(f.settings.PodCIDRs),
		VPC: f.cloud.Instance.VPCCIDRs, Now: time.Now()}
}

// networks parses CIDRs that the configuration has validated.
func networks(cidrs []string) (all []netip.Prefix) {
	for _, text := range cidrs {
		if network, err := netip.ParsePrefix(text); err == nil {
			all = append(all, network)
		}
	}
	return all
}

// trusted returns the certificates that verify grants, or nil until the plan's files are in place.
func (f *finder) trusted() []*x509.Certificate {
	data, err := f.Host.Read(node.AuthorityFiles[pki.Kubernetes])
	if err != nil {
		return nil
	}
	all, _ := pki.ParseCertificates(data) // the plan repairs a damaged file
	return all
}

// updateListed changes this node's copy of the store's lists.
func (f *finder) updateListed(change func(*grant.Listed)) {
	f.mu.Lock()
	was := f.listed
	change(&f.listed)
	same := reflect.DeepEqual(was, f.listed)
	f.mu.Unlock()

	if !same {
		f.changed()
	}
}

// refreshSeeds reads the seeds, and keeps them as evidence. A deleted record says nothing about the masters.
func (f *finder) refreshSeeds(ctx context.Context) ([]discovery.Seed, error) {
	seeds, err := discovery.Seeds(ctx, f.cloud.Records)
	if len(seeds) > 0 {
		f.updateListed(func(l *grant.Listed) { l.Masters = seeds })
	}
	return seeds, err
}

// refreshListed reads the seeds, and those of the store's other lists that can settle the unconfirmed claims.
func (f *finder) refreshListed(ctx context.Context, unconfirmed []grant.Unconfirmed) error {
	ctx, cancel := context.WithTimeout(ctx, fallbackInterval/2)
	defer cancel()
	about := func(kind grant.Kind) bool {
		return slices.ContainsFunc(unconfirmed, func(d grant.Unconfirmed) bool { return d.Kind == kind })
	}

	_, err := f.refreshSeeds(ctx)
	if about(grant.Server) && (f.own.API != "" || f.own.Etcd != "") { // other nodes may not read etcd's record
		err = errors.Join(err, f.refreshEtcd(ctx))
	}
	if about(grant.Network) && (f.own.API != "" || !f.evidence().Strict()) {
		err = errors.Join(err, f.refreshNetworks(ctx))
	}
	return err
}

func (f *finder) refreshEtcd(ctx context.Context) error {
	members := map[string]netip.Addr{}
	for _, cluster := range f.settings.Etcd {
		data, _, err := f.cloud.Records.Get(ctx, storekey.Lineage(cluster))
		if errors.Is(err, store.ErrAbsent) {
			continue
		}
		if err != nil {
			return err
		}
		record, err := etcd.ParseLineage(data)
		if err != nil {
			return err
		}

		for _, m := range record.Everyone() {
			if address, err := netip.ParseAddr(m.Address); err == nil {
				members[m.Instance] = address
			}
		}
	}
	f.updateListed(func(l *grant.Listed) { l.Etcd = members })
	return nil
}

func (f *finder) refreshNetworks(ctx context.Context) error {
	record, err := versions.Read(ctx, f.cloud.Records)
	if err == nil && record.Networks != nil {
		f.updateListed(func(l *grant.Listed) { l.Networks = networks(record.Networks.Pods) })
	}
	return err
}

// loadEvidence reads what the last run saved. Without it, the node learns everything again from its peers and the store.
func (f *finder) loadEvidence() {
	var saved savedEvidence
	data, err := f.Host.Read(evidencePath)
	if err == nil {
		err = json.Unmarshal(data, &saved)
	}
	if err == nil && saved.Cluster == f.settings.Cluster {
		f.updateListed(func(l *grant.Listed) { *l = saved.Listed })
		err = f.book.Restore(saved.Grants)
	}
	if f.own.API == "" && time.Since(saved.Current) > grant.MissedAfter { // a master asks EC2 about the silent holders instead
		f.book.Withhold()
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.Logger.Warn("ignoring the saved grants; they will be learned again from gossip", "path", evidencePath, "error", err)
	}
}

// maxSavedGrants limits the file's grants, in bytes. It is room for tens of thousands.
const maxSavedGrants = 16 << 20

func (f *finder) saveEvidence(ctx context.Context) {
	f.mu.Lock()
	saved := savedEvidence{Cluster: f.settings.Cluster, Listed: f.listed}
	f.mu.Unlock()
	saved.Grants = f.book.Save(maxSavedGrants)
	if !f.book.Withholds() {
		saved.Current = time.Now().UTC().Truncate(saveEvery)
	}

	data, err := json.Marshal(saved)
	if err == nil {
		err = node.WriteDurably(ctx, f.Host, evidencePath, data, 0o600)
	}
	if err != nil && ctx.Err() == nil {
		f.Logger.Warn("cannot save the grants for the next run", "path", evidencePath, "error", err)
	}
}
