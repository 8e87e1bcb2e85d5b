package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/internal/human"
	"rekindle/operator/etcd/admin"
)

func etcdListCommand(flags *etcdFlags) *cobra.Command {
	var format output
	command := &cobra.Command{
		Use:   "list",
		Short: "show the lineage, and list the backups by generation",
		Long: `The backup that a restore would start from is marked with *. REACHES is the revision including deltas. Exits with 3 when no backup is
complete.`,
		Example: `  rekindle etcd list
  rekindle etcd list --store s3://my-bucket/prod --format json | jq -r .newest`,
	}
	flags.run = func(ctx context.Context, d *etcdContext, _ []string) error {
		list := d.list(ctx, time.Now())
		return format.print(d.Out, list, func() { d.printList(list) }, exitCodeUnless(d.Newest != nil, exitNotYet))
	}
	format.add(command)
	return command
}

// backupList is what `etcd list` prints.
type backupList struct {
	Cluster string         `json:"cluster"`
	Store   string         `json:"store"`
	Lineage *etcd.Lineage  `json:"lineage"`
	Unknown string         `json:"unknown,omitempty"` // why the lineage cannot be read
	Newest  string         `json:"newest,omitempty"`
	Reach   *admin.Reach   `json:"reach,omitempty"` // of the newest
	Backups []listedBackup `json:"backups"`
	Foreign []string       `json:"foreign"`
}

type listedBackup struct {
	ID         string    `json:"id"`
	Generation int       `json:"generation"`
	Taken      time.Time `json:"taken"`
	Age        float64   `json:"ageSeconds"`
	Revision   int64     `json:"revision"`
	Reaches    int64     `json:"reaches"`
	Deltas     int       `json:"deltas"`
	Size       int64     `json:"size,omitempty"` // bytes of the database
	Stored     int64     `json:"stored"`         // bytes in the store
	UID        string    `json:"uid,omitempty"`
	State      string    `json:"state"` // complete, incomplete, damaged or unknown
	Why        string    `json:"why,omitempty"`
	Reason     string    `json:"reason,omitempty"`     // why it was taken outside the schedule
	Kubernetes string    `json:"kubernetes,omitempty"` // the version that ran then, if it has a reason
}

// manifestsAtOnce is how many manifests are read at a time.
const manifestsAtOnce = 16

func (d *etcdContext) list(ctx context.Context, now time.Time) backupList {
	l := backupList{
		Cluster: d.Operator.Cluster, Store: d.Place, Lineage: d.Record, Backups: make([]listedBackup, len(d.Backups.Entries)),
		Foreign: append([]string{}, d.Backups.Foreign...),
	}
	if d.Unknown != nil {
		l.Unknown = d.Unknown.Error()
	}
	if d.Newest != nil {
		reach := d.Operator.Reach(ctx, *d.Newest)
		l.Newest, l.Reach = d.Newest.ID, &reach
	}
	var group errgroup.Group // manifest errors are reported per backup
	group.SetLimit(manifestsAtOnce)
	for i, e := range d.Backups.Entries {
		l.Backups[i] = listedBackup{
			ID: e.ID, Generation: e.Generation, Taken: e.Taken, Age: now.Sub(e.Taken).Seconds(), Revision: e.Revision, Reaches: e.Reaches(),
			Deltas: len(e.Deltas), Stored: e.Stored, State: "incomplete", Reason: string(e.Reason),
		}
		if !e.Complete {
			continue
		}
		group.Go(func() error {
			d.describe(ctx, e, &l.Backups[i])
			return nil
		})
	}
	_ = group.Wait()
	return l
}

func (d *etcdContext) describe(ctx context.Context, e backup.Entry, l *listedBackup) {
	l.Kubernetes, _ = backup.ReadKubernetes(ctx, d.Store, e) // the manifest shows whether the backup can be read
	m, err := backup.ReadManifest(ctx, d.Store, e)
	switch {
	case errors.Is(err, backup.ErrDamaged):
		l.State, l.Why = "damaged", err.Error()
	case err != nil:
		l.State, l.Why = "unknown", err.Error()
	default:
		l.State, l.Size, l.UID, l.Taken = "complete", m.Size, m.UID, m.Taken
	}
}

func (d *etcdContext) printList(l backupList) {
	d.Printf("%s", d.Title())
	for rest := l.Backups; len(rest) > 0; {
		next := slices.IndexFunc(rest, func(b listedBackup) bool { return b.Generation != rest[0].Generation })
		if next < 0 {
			next = len(rest)
		}
		d.Printf("\ngeneration %d", rest[0].Generation)
		rows := [][]string{{"  BACKUP", "AGE", "REVISION", "REACHES", "DELTAS", "SIZE", "STORED", "STATE", "REASON"}}
		for _, b := range rest[:next] {
			mark := "  "
			if b.ID == l.Newest {
				mark = "* "
			}
			rows = append(rows, []string{
				mark + b.ID, age(b.Age), fmt.Sprint(b.Revision), fmt.Sprint(b.Reaches), fmt.Sprint(b.Deltas), sizeCell(b.Size), human.Bytes(b.Stored),
				human.Join(": ", b.State, b.Why), human.Join(", Kubernetes ", b.Reason, b.Kubernetes),
			})
		}
		printTable(d.Out, rows)
		rest = rest[next:]
	}
	d.Printf("")
	if l.Reach == nil {
		d.Printf("no backup is complete: a loss of all masters would lose everything; see `rekindle status` on the leader's node")
	} else {
		d.Printf("* is where a restore starts: everything up to revision %d, the last of it stored at %s, %s", l.Reach.Revision,
			l.Reach.Until.UTC().Format(time.RFC3339), admin.Age(time.Now(), l.Reach.Until))
	}
	if n := len(l.Foreign); n > 0 {
		d.Printf("not part of any backup, and ignored: %s: %s", admin.Count(n, "object"), firstFew(l.Foreign))
	}
}

func firstFew(all []string) string {
	const limit = 5
	if len(all) > limit {
		return strings.Join(all[:limit], ", ") + ", ..."
	}
	return strings.Join(all, ", ")
}

// age formats an age compactly. Negative ages, caused by a wrong clock, become 0.
func age(seconds float64) string {
	d := time.Duration(max(0, seconds) * float64(time.Second))
	switch {
	case d >= 48*time.Hour:
		return fmt.Sprintf("%dd", int(d.Hours()/24))
	case d >= 2*time.Hour:
		return fmt.Sprintf("%dh", int(d.Hours()))
	case d >= 2*time.Minute:
		return fmt.Sprintf("%dm", int(d.Minutes()))
	}
	return fmt.Sprintf("%ds", int(d.Seconds()))
}
