package bulletin

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"rekindle/agent/status"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/internal/osfile"
	"rekindle/internal/secret"
)

// MaxLog is the size of the largest log that a node stores, in bytes.
const MaxLog = 128 << 10

// podTail is how many bytes of one container's log go into that.
const podTail = 6 << 10

// The phases of a trial in which a node goes back, as the status has them.
const (
	returning = "returning"
	returned  = "returned"
)

// lastLines stores the end of a node's log when the node has trouble, or goes back from a publication.
type lastLines struct {
	pacer
	text  string  // the log at the last such event
	phase *string // of the node's trial, once it is known
}

// seesReturn reports whether the node has begun to go back since the last call. A trial stays `returned` across a restart of the agent.
func (l *lastLines) seesReturn(s *status.Status) bool {
	if s.Rollout == nil {
		return false
	}
	was, now := l.phase, s.Rollout.Phase
	l.phase = &now
	if was == nil {
		return now == returning
	}
	return *was != returning && *was != now && (now == returning || now == returned)
}

// collectLog returns the agent's last lines, and those of the built-in static pods that have restarted. The kubelet deletes a pod's log
// soon after the node has gone back.
func (p *Poster) collectLog() string {
	var text strings.Builder
	if p.Tail != nil {
		text.WriteString(p.Tail.String())
	}

	pods, _ := p.Host.Path("/var/log/pods") // without it, nothing matches
	for _, name := range []string{"kube-proxy", "kube-scheduler", "kube-controller-manager", "kube-apiserver", "etcd"} {
		restarts, _ := filepath.Glob(filepath.Join(pods, "kube-system_"+name+"-*", name, "[1-9]*.log")) // the pattern is valid
		for _, file := range restarts {
			if lines, err := osfile.Tail(file, podTail); err == nil {
				fmt.Fprintf(&text, "==> %s <==\n%s", strings.TrimPrefix(file, pods+"/"), lines)
			}
		}
	}
	return secret.Mask(string(osfile.LastLines([]byte(text.String()), MaxLog)))
}

// postLog stores the log, unless the store has it.
func (p *Poster) postLog(ctx context.Context, at *address, role string, l *lastLines) {
	if l.text == "" {
		return
	}
	key := storekey.NodeLog(at.instance)
	if p.server.Load() || role == "master" || role == "etcd" { // a server knows that it is one only once it has a plan
		key = storekey.ServerLog(at.instance)
	}

	l.offer(l.text, func() error {
		ctx, cancel := context.WithTimeout(ctx, writeTimeout)
		defer cancel()
		err := store.Change(ctx, at.records, key, func([]byte) ([]byte, error) { return []byte(l.text), nil })
		if err == nil {
			l.text = ""
		}
		return err
	})
}
