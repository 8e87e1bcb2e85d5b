package storm

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/store/storekey"
	"rekindle/test/storm/witness"
)

// State is a period in which a node's agent said the same.
type State struct {
	witness.Span
	Node, State, Why string
}

func (s *storm) sampleStates(ctx context.Context) {
	for open := map[string]int{}; ctx.Err() == nil; pass(ctx, time.Second) { // by instance, the index of its latest state
		s.noteOutages()
		was, all := open, &s.report.States
		open = map[string]int{}
		for _, n := range s.Nodes() {
			now := State{Span: witness.Span{From: time.Now(), To: time.Now().Add(time.Second)}, Node: n.Group + " " + n.ID, State: "booting"}
			if said, err := n.Status(); err == nil {
				now.State, now.Why = string(said.State), said.Message
				s.report.Routine.noteStatus(n.ID, said)
			}

			i, known := was[n.ID]
			if !known || (*all)[i].State != now.State {
				i, *all = len(*all), append(*all, now)
			}
			(*all)[i].To, open[n.ID] = now.To, i
		}
	}
}

// Level is what must not grow with time. Sizes are in MiB.
type Level struct {
	At      time.Time
	Memory  int // of the largest agent
	Disk    int // of the largest /var/lib/etcd and /var/lib/rekindle, without published files
	Backups int
	Overdue int // backups that retention should have removed

	BackupObjects int // snapshots, manifests and deltas
	Records       int // the store's other objects, without those that stay until the operator removes them
}

// The bounds. An agent at rest has about 80 MiB, and a member with its log about 130 MiB, also each time that it is set aside.
const (
	mostMemory  = 300
	mostDisk    = 1500
	mostOverdue = 10
	mostRecords = 60
)

func (s *storm) sampleLevels(ctx context.Context) {
	for ; ctx.Err() == nil; pass(ctx, 20*time.Second) {
		backups, err := backup.List(ctx, s.records, "main")
		if err != nil {
			continue
		}
		keys, err := s.records.List(ctx, "", 0)
		if err != nil {
			continue
		}
		s.report.Routine.noteBackups(backups)

		l := Level{At: time.Now(), Backups: len(backups)}
		if s.traits.Has("backups", "hurried") {
			l.Overdue = overdue(backups, time.Now())
		}
		l.BackupObjects, l.Records = countObjects(keys)
		for _, n := range s.Nodes() {
			l.Memory = max(l.Memory, s.memory(n))
			l.Disk = max(l.Disk, size(n.Root+"/var/lib/etcd")+size(n.Root+"/var/lib/rekindle"))
		}
		s.report.Levels = append(s.report.Levels, l)
	}
}

// countObjects sorts the store's keys. `prune` removes published files and former masters' reports, and lifecycle rules nodes/ and audit/.
func countObjects(keys []string) (ofBackups, records int) {
	operators := []string{"objects/", "locks/status/", "nodes/", "audit/"}
	backups := []string{storekey.Backups("main"), storekey.History("main"), storekey.Backups("events"), storekey.History("events")}
	for _, key := range keys {
		below := func(prefix string) bool { return strings.HasPrefix(key, prefix) }
		switch {
		case slices.ContainsFunc(backups, below):
			ofBackups++
		case !slices.ContainsFunc(operators, below):
			records++
		}
	}
	return ofBackups, records
}

// overdue counts the old backups beyond one for each hour of each generation.
func overdue(all []backup.Entry, now time.Time) (count int) {
	kept := map[string]bool{}
	for _, b := range all {
		if now.Sub(b.Taken) < keepAll {
			continue
		}
		hour := fmt.Sprint(b.Generation, b.Taken.Truncate(time.Hour))
		if kept[hour] {
			count++
		}
		kept[hour] = true
	}
	return count
}

// memory returns the resident size of a node's agent, or 0.
func (s *storm) memory(n witness.Node) int {
	said, err := n.Status()
	if err != nil {
		return 0
	}
	proc := "/proc"
	if s.Real {
		proc = n.Root + proc
	}

	var pages, resident int
	text, _ := os.ReadFile(fmt.Sprintf("%s/%d/statm", proc, said.Agent.PID))
	_, _ = fmt.Sscan(string(text), &pages, &resident) // the agent may have ended
	return resident * os.Getpagesize() >> 20
}

func size(dir string) int {
	bytes := int64(0)
	_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error { // files come and go
		if err != nil || entry.Name() == "cache" || entry.Name() == "images" {
			return fs.SkipDir
		}
		if info, err := entry.Info(); err == nil {
			bytes += info.Size()
		}
		return nil
	})
	return int(bytes >> 20)
}

func checkLevels(all []Level) error {
	var most Level
	for _, l := range all {
		most = Level{Memory: max(most.Memory, l.Memory), Disk: max(most.Disk, l.Disk), Overdue: l.Overdue, Records: l.Records} // outages delay removals
	}

	above := func(what string, is, bound int) error {
		if is > bound {
			return fmt.Errorf("%s: got %d, want at most %d", what, is, bound)
		}
		return nil
	}
	return errors.Join(above("MiB of an agent's memory", most.Memory, mostMemory), above("MiB on a disk", most.Disk, mostDisk),
		above("backups that retention has left", most.Overdue, mostOverdue), above("records in the store", most.Records, mostRecords))
}
