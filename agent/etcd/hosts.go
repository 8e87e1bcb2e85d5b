package etcd

import (
	"bytes"
	"context"
	"fmt"
	"net/url"

	"rekindle/agent/plan"
)

// updateHosts writes the members' host names and addresses from the record to the machine's hosts file.
func (r *Reconciler) updateHosts(ctx context.Context, member plan.Etcd, record *Lineage) error {
	if record == nil || r.Hosts == nil {
		return nil
	}
	var lines bytes.Buffer
	for _, m := range record.Members {
		u, err := url.Parse(m.PeerURL)
		if err != nil || m.Address == "" || u.Hostname() == m.Address {
			continue
		}
		fmt.Fprintf(&lines, "%s %s\n", m.Address, u.Hostname())
	}
	if lines.Len() == 0 {
		return nil
	}
	if err := r.Hosts(ctx, member, lines.Bytes()); err != nil {
		return fmt.Errorf("etcd %s: hosts entries of its members: %w", member.Name, err)
	}
	return nil
}
