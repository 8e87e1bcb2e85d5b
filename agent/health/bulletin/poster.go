package bulletin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"rekindle/agent/node"
	"rekindle/agent/node/peer"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/internal/log"
	"rekindle/internal/sleep"
)

const (
	lookInterval = 2 * time.Second
	writeTimeout = 10 * time.Second
	// firstPause is the least time between two writes. It doubles while the state keeps changing, or writes fail.
	firstPause = 2 * time.Second
	// serverPause is the longest pause on a server. More hides a master's failure for longer. Less costs more writes during a roll-out.
	serverPause = 15 * time.Second
	// troublePause is the longest pause between two troubles. It is long, because every node may post a trouble.
	troublePause = 5 * time.Minute

	slowBoot     = 5 * time.Minute // a boot that takes longer is a trouble
	degradedLong = time.Minute     // restarts and leader changes pass sooner

	// postedPath exists while the store has a trouble of this node, so that an agent withdraws it after a restart.
	postedPath = node.StateDir + "/trouble-posted"
)

// PoolsFirst names the wait of a master that gets a new AMI after the other groups. That wait is no trouble, however long it takes.
const PoolsFirst = "pools"

// Poster posts a node's bulletins. Its methods may be called concurrently with Run.
type Poster struct {
	*node.Base
	Tail *log.Tail // of the agent's log; it may be nil

	address atomic.Pointer[address]
	server  atomic.Bool
	api     atomic.Bool
	led     atomic.Pointer[led]
	arrived atomic.Pointer[time.Time] // of the last bulletin that the store took
}

// address says where to post, and as whom.
type address struct {
	records  store.Records
	instance string
}

// led is what the leading master knows.
type led struct {
	Nodes
	ended func() error // returns an error once this master has stopped leading
}

// SetStore names the store and the instance. The Poster posts nothing before this call.
func (p *Poster) SetStore(records store.Records, instance string) {
	p.address.Store(&address{records: records, instance: instance})
}

// Serve makes the node post as a server. api says that it has an API server.
func (p *Poster) Serve(api bool) {
	p.api.Store(api)
	p.server.Store(true)
}

// Observe takes the Nodes while this master leads, which is until ctx ends.
func (p *Poster) Observe(ctx context.Context, nodes Nodes) {
	p.led.Store(&led{Nodes: nodes, ended: ctx.Err})
}

// Arrives reports whether this server's bulletins reach the store. If they do not, another node's missing bulletins prove nothing.
func (p *Poster) Arrives() bool {
	last := p.arrived.Load()
	return last != nil && time.Since(*last) <= serverLasts
}

// Run posts until ctx ends. A failure is logged and retried, and affects nothing else.
func (p *Poster) Run(ctx context.Context) {
	server := pacer{renew: ServerInterval, longest: serverPause}
	trouble := pacer{renew: TroubleInterval, longest: troublePause}
	lines := lastLines{pacer: pacer{longest: troublePause}}
	_, err := p.Host.Read(postedPath)
	posted := err == nil

	for sleep.About(ctx, lookInterval) == nil {
		at, now := p.address.Load(), p.Recorder.Snapshot()
		if at == nil {
			continue
		}
		now.Identity.Instance = at.instance
		if lines.seesReturn(now) {
			lines.text = p.collectLog()
		}

		if p.server.Load() && server.open() {
			b := p.asServer(now)
			server.offer(b.subject(), func() error { return p.post(ctx, at, storekey.Bulletin(at.instance), b) })
		}

		if p.Ending.Load() && now.Reason != reasons.APIServerSilent { // during a shutdown, only a node that is cut off has to show that it lives
			continue
		}
		if recovered := posted && now.State == status.StateReady; recovered || inTrouble(now) {
			trouble.offer(fmt.Sprint(now.State, now.Reason), func() error {
				err := p.postTrouble(ctx, at, now, recovered)
				if err == nil {
					posted = !recovered
				}
				if err == nil && !recovered && now.Boot.Ready.IsZero() && lines.text == "" {
					lines.text = p.collectLog()
				}
				return err
			})
		}
		p.postLog(ctx, at, now.Identity.Role, &lines)
	}
}

// inTrouble reports whether an operator should hear of a node's state.
func inTrouble(s *status.Status) bool {
	switch s.State {
	case status.StateFailed:
		return true
	case status.StateDegraded:
		return s.Boot.Ready.IsZero() || time.Since(s.Since) >= degradedLong || s.Reason == reasons.SoakFailed
	case status.StateBooting:
		return time.Since(s.Since) >= slowBoot && !slices.ContainsFunc(s.Waits, func(w status.Pending) bool { return w.Name == PoolsFirst })
	}
	return false
}

// asServer returns a server's bulletin.
func (p *Poster) asServer(s *status.Status) Bulletin {
	b := Bulletin{Status: s}
	peers, _, _ := p.Others.Get()
	if p.api.Load() {
		b.API = peer.Starting
		if own := slices.IndexFunc(peers, func(other peer.Status) bool { return other.Instance == s.Identity.Instance }); own >= 0 {
			b.API = cmp.Or(peers[own].API, b.API)
		}
	}

	var nodes *Nodes
	if l := p.led.Load(); l != nil && l.ended() == nil {
		nodes = &l.Nodes
	}
	b.NodeCounts = Count(peers, nodes)
	return b
}

// subject returns the part of a server's bulletin whose change is worth a write.
func (b Bulletin) subject() string {
	s := b.Status
	parts := []any{s.State, s.Reason, b.API, s.Assets.Manifest, *b.NodeCounts}
	for _, w := range s.Warnings {
		parts = append(parts, w.Reason)
	}
	for _, a := range s.Addons {
		parts = append(parts, a.Publication, a.State)
	}
	for _, e := range s.Etcd {
		parts = append(parts, e.Leads)
	}
	for _, a := range s.Authorities {
		parts = append(parts, a.Fingerprint, a.Rotating)
	}
	return fmt.Sprint(parts...)
}

// postTrouble posts a trouble or a recovery, and notes on the disk whether a trouble is open.
func (p *Poster) postTrouble(ctx context.Context, at *address, s *status.Status, recovered bool) error {
	// Minions can read these bulletins, but not the add-ons.
	s.Addons, s.Warnings = nil, slices.DeleteFunc(s.Warnings, func(w status.Warning) bool { return w.Reason == reasons.AddonFailed })
	if err := p.post(ctx, at, TroubleKey(at.instance, time.Now(), recovered), Bulletin{Status: s}); err != nil {
		return err
	}

	var err error
	if recovered {
		err = p.Host.Remove(postedPath)
	} else {
		err = node.WriteDurably(ctx, p.Host, postedPath, nil, 0o644)
	}
	if err != nil { // a full disk must not make the node post again
		p.Logger.Debug("bulletin", "error", err)
	}
	return nil
}

func (p *Poster) post(ctx context.Context, at *address, key string, b Bulletin) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()

	b.Version, b.Written = Version, time.Now().UTC()
	err := store.Change(ctx, at.records, key, func([]byte) ([]byte, error) { return json.Marshal(b) })
	if err == nil {
		p.arrived.Store(new(time.Now()))
	}
	if err != nil && !errors.Is(err, context.Canceled) {
		p.Logger.Info("cannot post this node's state, so `rekindle status STORE` does not show it", "error", err)
	}
	return err
}
