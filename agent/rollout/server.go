package rollout

import (
	"context"
	"log/slog"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/aws"
	"rekindle/agent/node"
	"rekindle/agent/node/peer"
	"rekindle/internal/human"
	"rekindle/internal/pace"
)

var (
	// A server decides every idlePause, which costs three requests to the store and bounds how soon it notices a publication. For
	// busyFor after any progress it decides every busyPause, which adds to every turn.
	idlePause = pace.Scaled(5 * time.Second)
	busyPause = time.Second
	busyFor   = time.Minute

	// restPause applies to a server with nothing to do while another one leads. That one notices a publication, and gossip tells the rest.
	restPause = pace.Scaled(30 * time.Second)

	decideTimeout = 30 * time.Second
)

// server is the state of keepRecord.
type server struct {
	*Coordinator
	manifest *assets.Follower
	failing  bool // the last decision failed
}

// keepRecord decides again and again, until ctx ends. Every server does, so servers roll out without an API server. Only the leading
// master knows the workers.
func (r *Coordinator) keepRecord(ctx context.Context) {
	n := r.current()
	options, err := n.storeOptions()
	if err != nil {
		return // the boot has failed with the same error
	}
	options.Logger = slog.New(slog.DiscardHandler) // the Follower logs what is wrong with the manifest
	s := &server{Coordinator: r, manifest: assets.Follow(options)}

	for {
		own, reported, _ := r.own.Get()
		current, applied, _ := r.Current.Get()
		n := r.On(current)
		record, err := s.decide(ctx, n, own)
		if ctx.Err() != nil {
			return
		}
		s.announce(current, record, err)

		for since, rests := time.Now(), true; rests; {
			select {
			case <-ctx.Done():
				return
			case <-reported:
				rests = false
			case <-applied:
				rests = false
			case <-time.After(record.NextDecision()):
				rests = err == nil && time.Since(since) < restPause && s.mayRest(n, record, own)
			}
		}
	}
}

// mayRest reports whether all roles are stable, and a healthy master other than this one has read the same record.
func (s *server) mayRest(n Local, record Record, own Report) bool {
	if s.leading() != nil || own.Request != nil || !record.Attended {
		return false
	}
	for _, role := range record.Roles {
		if role.State != Stable {
			return false
		}
	}

	peers, _, _ := s.Others.Get()
	watched := false
	for _, p := range peers {
		if !p.IsLiveMaster() || p.Instance == n.instance {
			continue
		}
		if p.API != peer.Healthy || p.Rollout != record.Revision {
			return false
		}
		watched = true
	}
	return watched
}

// NextDecision returns how soon a server decides again if its own report does not change.
func (r Record) NextDecision() time.Duration {
	for _, role := range r.Roles {
		if time.Since(role.Since) < busyFor && role.State != Stable {
			return busyPause
		}
	}
	return idlePause
}

// decide gives the Keeper what this server knows.
func (s *server) decide(ctx context.Context, n Local, own Report) (Record, error) {
	in := Round{Seen: Seen{Instance: n.instance, Own: own, Limits: n.limits}, Records: n.records, Led: s.leading(),
		Newest: func(ctx context.Context) assets.Publication { return s.newest(ctx, n) }}
	if p := n.objects.Publication(); p.Short() == own.took() {
		in.Runs, in.Storage = p, human.When(n.runs.Kubernetes != "", n.storage)
	}
	peers, _, _ := s.Others.Get()
	in.Dead = map[string]bool{}
	for _, p := range peers {
		in.Dead[p.Instance] = p.State == peer.Dead || p.State == peer.Left
	}

	first, was := s.keeper.decided.Load() == nil, s.keeper.Answer(own.Request)
	record, err := s.keeper.Decide(ctx, in)
	if first || s.keeper.Answer(own.Request) != was {
		s.nudge()
	}
	return record, err
}

// newest returns the store's newest publication, or the zero value if that is unknown.
func (s *server) newest(ctx context.Context, n Local) assets.Publication {
	if n.objects.State().Unverified { // it would have to be listed each time; a resync notices a manifest
		return *s.looked.Load()
	}
	objects, err := s.manifest.Current(ctx)
	if err != nil || objects.State().Stale != "" {
		return assets.Publication{}
	}
	return objects.Publication()
}

// announce tells the other nodes and this node's other loops what the server has found.
func (s *server) announce(current *node.Node, record Record, err error) {
	n, stable, doubt := s.On(current), current, error(nil)
	was, _, doubted := s.Stable.Get()
	switch id := record.Roles[n.want.Role].Stable; {
	case err != nil && !aws.Denied(err):
		doubt = err
		if s.Follower.InTurn() || was == nil && s.keeper.decided.Load() != nil {
			stable = nil
		}
	case id != "" && id != n.objects.Publication().Short() && !n.objects.State().Unverified:
		stable = nil
	}
	if stable != was || (doubt == nil) != (doubted == nil) {
		s.Stable.Set(stable, doubt)
	}

	if err != nil {
		if !s.failing {
			s.Logger.Warn("cannot update the roll-out record; roll-outs wait", "error", err)
		}
		s.failing = true
		return
	}
	s.failing = false
	if revision, _, _ := s.Revision.Get(); revision != record.Revision {
		s.Revision.Set(record.Revision, nil)
	}
}
