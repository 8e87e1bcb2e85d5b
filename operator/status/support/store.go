package support

import (
	"bytes"
	"context"
	"errors"
	"net/url"
	"slices"
	"time"

	"rekindle/agent/node"
	"rekindle/agent/rollout/record"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/operator/status/overview"
)

// AddStore adds what a store says about its cluster. records are the source's.
func (a *Archive) AddStore(ctx context.Context, from overview.Source, records overview.Records, now time.Time) {
	o := records.Summarise(now)
	var screen bytes.Buffer
	o.Print(&screen)
	a.Add("status.txt", screen.Bytes(), nil)
	a.addJSON("status.json", o)

	keys := []string{storekey.Rollout, storekey.Running, storekey.Seeds}
	for _, e := range records.Etcd {
		keys = append(keys, storekey.Lineage(e.Cluster))
		a.addJSON("etcd/"+e.Cluster+"/backups.json", backupsOf(e))
	}
	for _, key := range keys {
		data, _, err := from.Store.Get(ctx, key)
		a.Add(key, data, err)
	}

	// A minion chooses the name under which it posts, so names are escaped.
	for id, p := range records.Servers {
		if p.Status != nil {
			a.addJSON("masters/"+url.PathEscape(id)+".json", p.Bulletin)
		}
	}
	for _, p := range records.Troubles {
		a.addJSON("trouble/"+url.PathEscape(p.Instance)+".json", p.Bulletin)
	}

	a.addLogs(ctx, from, records, slices.Concat(o.Masters, o.Troubles))

	data, _, err := from.Store.Get(ctx, node.ClusterFile) // a prefix without a manifest has only this one
	if records.Rollout != nil && records.Rollout.Newest.ID != "" {
		data, err = records.Rollout.Newest.Cluster(ctx, from.Publish)
	}
	if err != nil {
		a.Add(node.ClusterFile, nil, err)
		return
	}
	a.addConfig(node.ClusterFile, data)
}

// addLogs adds the logs that these nodes have stored, and those of the nodes that have gone back from a recent publication.
func (a *Archive) addLogs(ctx context.Context, from overview.Source, records overview.Records, nodes []overview.Node) {
	var publications []record.Listed
	if records.Rollout != nil {
		publications = records.Rollout.Record.Publications
	}
	for _, id := range overview.Logged(publications, nodes) {
		if data, err := overview.ReadLog(ctx, from.Store, id); !errors.Is(err, store.ErrAbsent) {
			a.Add("logs/"+id+".txt", data, err)
		}
	}
}

// listedBackup names a backup without its thousands of deltas.
type listedBackup struct {
	ID       string `json:"id"`
	Complete bool   `json:"complete"`
	Reaches  int64  `json:"reaches"`
	Deltas   int    `json:"deltas"`
	Stored   int64  `json:"stored"`
}

func backupsOf(e overview.EtcdRecords) []listedBackup {
	all := []listedBackup{}
	for _, b := range e.Backups.Entries {
		all = append(all, listedBackup{ID: b.ID, Complete: b.Complete, Reaches: b.Reaches(), Deltas: len(b.Deltas), Stored: b.Stored})
	}
	return all
}
