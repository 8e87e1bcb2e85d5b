package overview

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"rekindle/agent/assets"
	"rekindle/internal/human"
	"rekindle/operator/directory"
)

// readCharts reads the charts of the publication whose add-ons the masters apply.
func (r *reader) readCharts(ctx context.Context) {
	if r.Rollout == nil || r.Rollout.Record.ForAddons() == "" {
		return
	}

	var err error
	entry, id := r.Rollout.Newest, r.Rollout.Record.ForAddons()
	if id != entry.ID {
		entry, err = assets.ReadEntry(ctx, r.Publish, id)
	}
	if err != nil {
		r.unasked(fmt.Errorf("the add-ons' charts are unknown: %w", err))
	}
	r.keep(nil, func() { r.Charts = directory.ChartsOf(entry.Objects) })
}

// addVersions adds the parts of the inventory that the Nodes do not show. It needs the masters.
func (o *Overview) addVersions(r Records) {
	o.Charts = r.Charts
	for i := range o.Masters {
		if r.Rollout != nil {
			o.Masters[i].Etcd = r.Rollout.Record.Running.Servers[o.Masters[i].Instance].Etcd
		}
	}
}

func (p sections) inventory(o Overview) (lines []string) {
	if o.Nodes != nil && len(o.Nodes.Inventory) > 0 {
		rows := [][]string{{"POOL", "COUNT", "AMI", "SYSTEM", "KERNEL", "AGENT", "KUBELET", "CONTAINERD"}}
		for _, s := range o.Nodes.Inventory {
			row := []string{s.Pool, fmt.Sprint(s.Count), s.AMI, s.System, s.Kernel, s.Agent, s.Kubelet, s.Containerd}
			for i := range row {
				row[i] = cmp.Or(row[i], "-")
			}
			rows = append(rows, row)
		}
		lines = human.Align(rows)
	}

	members := map[string]int{}
	for _, m := range o.Masters {
		if m.Etcd != "" && m.reports() {
			members[m.Etcd]++
		}
	}
	for _, version := range slices.Sorted(maps.Keys(members)) {
		lines = append(lines, fmt.Sprintf("etcd %s on %s", version, human.Count(members[version], "node", "nodes")))
	}
	for _, c := range o.Charts {
		lines = append(lines, fmt.Sprintf("chart %s in %s", c.Chart, c.Addon))
	}
	return lines
}
