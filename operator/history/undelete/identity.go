package undelete

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"rekindle/agent/etcd"
	"rekindle/agent/pki"
	"rekindle/agent/store"
	"rekindle/operator/history/objects"
	"rekindle/operator/history/past"
)

// rootAuthority is the ConfigMap in which each namespace gets the cluster's authority.
const rootAuthority = "kube-root-ca.crt"

// checkOwn refuses a revision from before a clone's first boot. That state has the original's volumes and load balancers.
func checkOwn(ctx context.Context, p *past.Past, revision int64) error {
	bases, err := p.History.Bases(ctx, revision)
	if err != nil {
		return err
	}
	record, _, err := etcd.ReadLineage(ctx, p.Store, p.Cluster)
	if err != nil {
		return err
	}

	if o := record.Origin; o != nil && o.Clone && bases[0].Generation <= o.Generation {
		return fmt.Errorf("revision %d belongs to %s, of which this cluster is a clone: make a clone with an earlier --at", revision, o.Store)
	}
	return nil
}

// authorities returns the store's certificates of Kubernetes' authority. It has none of one that pki.authorities supplies.
func authorities(ctx context.Context, records store.Records) ([]*x509.Certificate, error) {
	data, _, err := records.Get(ctx, pki.BundleKey(pki.Kubernetes))
	if errors.Is(err, store.ErrAbsent) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return pki.ParseCertificates(data)
}

// checkIdentity fails unless the facts are from this cluster. A clone has its original's UIDs, but another authority.
func (c *Cluster) checkIdentity(ctx context.Context, f *Facts) error {
	system, err := c.get(ctx, namespaceKind, "", kubeSystem.Name)
	if err != nil {
		return err
	}
	if system == nil || system.GetUID() != f.Cluster {
		return errors.New("it is not this store's cluster, for kube-system has another UID")
	}

	published, err := c.get(ctx, schema.GroupVersionKind{Version: "v1", Kind: "ConfigMap"}, kubeSystem.Name, rootAuthority)
	if published == nil || len(f.Authorities) == 0 {
		return err
	}
	theirs, _ := pki.ParseCertificates([]byte(objects.Text(published, "data", "ca.crt"))) // what cannot be read matches nothing
	if !slices.ContainsFunc(theirs, func(c *x509.Certificate) bool { return slices.ContainsFunc(f.Authorities, c.Equal) }) {
		return errors.New("it has another CA than the store, so one of the two is a clone")
	}
	return nil
}
