package etcd

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"rekindle/agent/plan"
)

// updateHosts writes the members' host names and addresses from the record to the machine's hosts file.
func (r *Reconciler) updateHosts(ctx context.Context, member plan.Etcd, record *Lineage) error {
	if record == nil || r.Hosts == nil {
		return nil
	}
	var lines bytes.Buffer
	for _, m := range record.Members {
		names := slices.Compact([]string{hostOf(m.PeerURL), hostOf(m.ClientURL)}) // the peer URL may be about to get the second
		names = slices.DeleteFunc(names, func(name string) bool { return name == "" || name == m.Address })
		if m.Address != "" && len(names) > 0 {
			fmt.Fprintf(&lines, "%s %s\n", m.Address, strings.Join(names, " "))
		}
	}
	if lines.Len() == 0 {
		return nil
	}
	if err := r.Hosts(ctx, member, lines.Bytes()); err != nil {
		return fmt.Errorf("etcd %s: hosts entries of its members: %w", member.Name, err)
	}
	return nil
}
