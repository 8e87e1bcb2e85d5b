package overview

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"

	"rekindle/agent/health/bulletin"
	"rekindle/agent/rollout/record"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/internal/human"
)

// How many logs a status has, and how many lines of each. A support archive has them all.
const (
	maxLogs     = 3
	maxLogLines = 8
)

// Log is the end of the log of a node that has gone back from the newest publication, or has trouble.
type Log struct {
	Instance string   `json:"instance"` // the node's instance ID
	Lines    []string `json:"lines"`    // the agent's last lines, and then those of each static pod that has restarted
}

// ReadLog returns what an instance has last stored of its log.
func ReadLog(ctx context.Context, from store.Store, instance string) ([]byte, error) {
	body, err := from.Open(ctx, storekey.ServerLog(instance), 0, 0)
	if errors.Is(err, store.ErrAbsent) {
		body, err = from.Open(ctx, storekey.NodeLog(instance), 0, 0)
	}
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(io.LimitReader(body, bulletin.MaxLog))
}

// Logged returns the instances that may have stored a log: those that have refused one of the publications, and then those in trouble.
func Logged(publications []record.Listed, troubles []Node) (ids []string) {
	add := func(id string) {
		if instanceID.MatchString(id) && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	for _, p := range slices.Backward(publications) {
		for _, refusal := range p.Refusals {
			add(instanceInText.FindString(refusal.Why))
		}
	}
	for _, n := range troubles {
		add(n.Instance)
	}
	return ids
}

// readLogs reads the logs that explain an overview: one for each cause. A log that cannot be read is left out.
func (r *reader) readLogs(ctx context.Context, o Overview) {
	var newest []record.Listed
	if r.Rollout != nil {
		newest = append(newest, r.Rollout.Record.Find(r.Rollout.Newest.Short()))
	}
	var troubles []Node
	for _, n := range slices.Concat(o.Masters, o.Troubles) {
		alike := slices.ContainsFunc(troubles, func(other Node) bool { return other.Role == n.Role && other.Reason == n.Reason })
		if n.Reason != "" && !n.Booted && !alike {
			troubles = append(troubles, n)
		}
	}

	ids := Logged(newest, troubles)
	logs := make([]Log, min(len(ids), maxLogs))
	var reading sync.WaitGroup
	for i := range logs {
		reading.Go(func() {
			if text, err := ReadLog(ctx, r.Store, ids[i]); err == nil {
				lines := strings.Split(strings.TrimSpace(string(text)), "\n")
				logs[i] = Log{Instance: ids[i], Lines: lines[max(0, len(lines)-maxLogLines):]}
			}
		})
	}
	reading.Wait()
	r.keep(nil, func() { r.Logs = slices.DeleteFunc(logs, func(l Log) bool { return l.Instance == "" }) })
}

func (p sections) logs(o Overview) (lines []string) {
	for _, l := range o.Logs {
		lines = append(lines, "the last lines of "+l.Instance+":")
		for _, line := range l.Lines {
			lines = append(lines, "  "+human.Truncate(line, 240))
		}
	}
	if len(lines) > 0 {
		lines = append(lines, "for longer logs, run `"+human.Command("support", o.Store)+"`")
	}
	return lines
}
