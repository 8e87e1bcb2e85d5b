package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/etcd/peers"
	"rekindle/operator/etcd/admin"
)

func etcdAdoptCommand(flags *etcdFlags) *cobra.Command {
	live := liveFlags{moveFlags: moveFlags{shared: flags.shared}}
	var others map[string]admin.Location
	var yes bool
	command := &cobra.Command{
		Use:   "adopt",
		Short: "declare this node's data to be the cluster's, if the lineage is missing or out of date",
		Long: `Use this for an existing cluster that has no lineage record in the store.

On a node with data, it writes a record for that data, and the member starts. The data may come from another etcd, moved to
/var/lib/etcd/main/data (or events/data), or from a lineage whose record was lost. If no data is left anywhere, it writes a record
for the newest backup, which the masters then restore automatically.

With --live it writes a record for an etcd that kOps or kubeadm still runs, and the masters join it: see docs/guides/move-in.md.

It replaces a record only if a backup or the data here is of a later generation. It never changes any data.`,
		Example: `  rekindle etcd adopt                                           # on the node that has the data
  rekindle etcd adopt --member node-b=i-0b1c2d3e4f5061728@10.0.1.5 --member node-c=i-0c1d2e3f405162738@10.0.2.5
  rekindle etcd adopt --store s3://my-bucket/prod               # all data is gone, but backups exist
  rekindle etcd adopt --store s3://my-bucket/prod --live https://10.0.1.5:2379`,
		PreRunE: func(*cobra.Command, []string) (err error) {
			if err := live.check(flags); err != nil || live.endpoint != "" {
				return err
			}
			if others, err = admin.ParseLocations(live.members); err != nil {
				return exit{exitUsage, err}
			}
			return nil
		},
	}
	flags.run = func(ctx context.Context, d *etcdContext, _ []string) error {
		if live.endpoint != "" {
			return live.adopt(flags, yes)
		}
		return d.adopt(ctx, others, yes)
	}
	set := command.Flags()
	set.StringArrayVar(&live.members, "member", nil, "location of another member: NAME=INSTANCE@ADDRESS, or with --live NAME=ADDRESS; repeat for each")
	set.StringVar(&live.endpoint, "live", "", "client URL of a member of the living etcd that the masters are to join")
	set.BoolVar(&live.force, "force", false, "with --live: even if the control planes differ, or cannot be compared")
	live.addConfig(set)
	set.BoolVar(&yes, "yes", false, "do not ask for confirmation")
	return command
}

func (d *etcdContext) adopt(ctx context.Context, others map[string]admin.Location, yes bool) error {
	known, err := d.adoptable(ctx, others)
	if err != nil {
		return err
	}
	adoption, err := admin.Adopt(known, etcd.NewUID())
	if err != nil {
		return fmt.Errorf("etcd %s: %w", d.Operator.Cluster, err)
	}
	if adoption.Foreign { // data that has only lost its marker and its record is not another tool's
		if adoption.Foreign, err = etcd.IsAwaited(ctx, d.Store, d.Operator.Cluster); err != nil {
			return err
		}
	}
	d.Printf("%s", d.Title())
	for _, line := range adoption.Explanation {
		d.Printf("%s", line)
	}
	if adoption.Record != nil {
		for _, m := range adoption.Record.Members {
			d.Printf("  member %s on %s, %s, peer URL %s", m.Name, m.Instance, m.Address, m.PeerURL)
		}
	}
	if adoption.Restores {
		reach := d.Operator.Reach(ctx, *d.Newest)
		d.Printf("Lost: everything after revision %d, which that backup reaches; the last of it was stored at %s, %s.", reach.Revision,
			reach.Until.UTC().Format(time.RFC3339), admin.Age(time.Now(), reach.Until))
	}
	if err := confirm(yes, "yes", d.Out); err != nil {
		return err
	}
	return d.writeAdoption(ctx, adoption)
}

// adoptable gathers the input for admin.Adopt.
func (d *etcdContext) adoptable(ctx context.Context, others map[string]admin.Location) (admin.Adoptable, error) {
	a := admin.Adoptable{StoreState: d.StoreState, Cluster: d.Operator.Cluster, Instance: d.Instance, Member: d.Member, Others: others}
	if d.Newest != nil {
		manifest, err := backup.ReadManifest(ctx, d.Store, *d.Newest)
		if err != nil {
			return a, fmt.Errorf("%w; see `rekindle etcd verify`", err)
		}
		a.UID = manifest.UID
	}
	if d.Member == nil {
		return a, nil
	}
	dir, err := d.Path(d.Member.DataDir)
	if err != nil {
		return a, err
	}
	if a.LocalData, err = admin.InspectLocalData(ctx, dir, datadir.Options{}); err != nil {
		return a, err
	}
	if marker := a.LocalData.Found.Marker; a.LocalData.Found.State == datadir.Busy && marker != nil {
		a.View = d.view(ctx, marker.Member)
	}
	return a, nil
}

// view returns the membership as reported by the local etcd, or nil if it has no quorum.
func (d *etcdContext) view(ctx context.Context, member string) *peers.View {
	client, err := d.Dial(ctx, []peers.Endpoint{{Name: member, URL: d.Member.ClientURLOf(member), Address: d.Member.Address}})
	if err != nil {
		d.Operator.Logger.Warn("cannot connect to etcd", "error", err)
		return nil
	}
	defer client.Close()
	view, err := client.View(ctx)
	if err != nil {
		d.Operator.Logger.Warn("cannot list etcd's members", "error", err)
		return nil
	}
	return &view
}

// writeAdoption creates the record, then the marker. If it is interrupted in between, the next adopt writes only the marker.
func (d *etcdContext) writeAdoption(ctx context.Context, adoption admin.Adoption) error {
	if adoption.Foreign && d.Operator.Cluster == "main" {
		if err := admin.RecordArrival(ctx, d.Store); err != nil {
			return err
		}
	}
	if adoption.Record != nil {
		write := d.Operator.Create
		if adoption.Replaces {
			write = func(ctx context.Context, record *etcd.Lineage) error { return d.Operator.Swap(ctx, record, d.Version) }
		}
		if err := d.HandleConflict(ctx, write(ctx, adoption.Record)); err != nil {
			return err
		}
		d.Printf("\nwritten: %s", admin.Title(adoption.Record))
	}
	if adoption.Marker != nil {
		dir, err := d.Path(d.Member.DataDir)
		if err != nil {
			return err
		}
		if err := datadir.WriteMarker(dir, *adoption.Marker); err != nil {
			return err
		}
		d.Printf("written: %s", datadir.MarkerPath(dir))
	}
	d.Printf("The masters see it within a minute or two; follow them with `rekindle etcd members` and `rekindle status`.")
	return nil
}
