package rollout

import (
	"context"
	"log/slog"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/assets"
	"rekindle/agent/aws"
	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/kube"
	"rekindle/agent/node"
	"rekindle/agent/node/peer"
	"rekindle/agent/rollout/decision"
	"rekindle/agent/rollout/masters"
	"rekindle/agent/rollout/record"
	"rekindle/internal/human"
	"rekindle/internal/pace"
)

// NoteAddons updates r.Addons from a record. A record without a stable publication of the masters changes nothing.
func (r *Coordinator) NoteAddons(rollouts record.Record) {
	was, _, _ := r.Addons.Get()
	if id := rollouts.ForAddons(); id != "" && id != was {
		r.Addons.Set(id, nil)
	}
}

// Observe implements nodecontroller.Observing.
func (r *Coordinator) Observe(ctx context.Context, client *kube.Client, all map[string]*corev1.Node,
	instances map[string]nodecontroller.Identity) {
	r.nodeView.Store(&masters.NodeView{API: masters.LiveNodes{Client: client}, Nodes: all, Instances: instances, Ended: ctx.Done()})
}

// leading returns nil unless this master leads.
func (r *Coordinator) leading() *masters.NodeView {
	l := r.nodeView.Load()
	if l == nil {
		return nil
	}
	select {
	case <-l.Ended:
		return nil
	default:
		return l
	}
}

// restPause applies to a server with nothing to do while another master leads. The leading master notices a publication, and gossip tells
// the other servers.
var restPause = pace.Scaled(30 * time.Second)

// server is the state of decideLoop.
type server struct {
	*Coordinator
	manifest *assets.Follower
	failing  bool // the last decision failed
}

// decideLoop decides until ctx ends. Every server runs the loop, so servers roll out without an API server. Only the leading
// master knows the workers.
func (r *Coordinator) decideLoop(ctx context.Context) {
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
		rollouts, err := s.decide(ctx, n, own)
		if ctx.Err() != nil {
			return
		}
		s.announce(current, rollouts, err)

		for since, rests := time.Now(), true; rests; {
			select {
			case <-ctx.Done():
				return
			case <-reported:
				rests = false
			case <-applied:
				rests = false
			case <-time.After(masters.NextDecision(rollouts)):
				rests = err == nil && time.Since(since) < restPause && s.mayRest(n, rollouts, own)
			}
		}
	}
}

// mayRest reports whether all roles are stable, and a healthy master other than this one has read the same record.
func (s *server) mayRest(n Local, rollouts record.Record, own record.NodeReport) bool {
	if s.leading() != nil || own.Request != nil || !rollouts.Attended {
		return false
	}
	for _, role := range rollouts.Roles {
		if role.State != record.Stable {
			return false
		}
	}

	peers, _, _ := s.Others.Get()
	watched := false
	for _, p := range peers {
		if !p.IsLiveMaster() || p.Instance == n.instance {
			continue
		}
		if p.API != peer.Healthy || p.Rollout != rollouts.Revision {
			return false
		}
		watched = true
	}
	return watched
}

// decide gives the Decider what this server knows.
func (s *server) decide(ctx context.Context, n Local, own record.NodeReport) (record.Record, error) {
	in := masters.Round{Input: decision.Input{Instance: n.instance, Own: own, Limits: n.limits}, Records: n.records, Leading: s.leading(),
		Newest: func(ctx context.Context) assets.Publication { return s.newest(ctx, n) }}
	if p := n.objects.Publication(); p.Short() == own.Took() {
		in.Runs, in.Storage = p, human.When(n.runs.Kubernetes != "", n.storage)
	}
	peers, _, _ := s.Others.Get()
	in.Dead = map[string]bool{}
	for _, p := range peers {
		in.Dead[p.Instance] = p.State == peer.Dead || p.State == peer.Left
	}

	_, hasDecided := s.decider.Last()
	was := s.decider.Answer(own.Request)
	rollouts, err := s.decider.Decide(ctx, in)
	if !hasDecided || s.decider.Answer(own.Request) != was {
		s.nudge()
	}
	return rollouts, err
}

// newest returns the store's newest publication, or the zero value if that is unknown.
func (s *server) newest(ctx context.Context, n Local) assets.Publication {
	if n.objects.State().Unverified { // a store without a manifest would be listed each time
		return *s.looked.Load()
	}
	objects, err := s.manifest.Current(ctx)
	if err != nil || objects.State().Stale != "" {
		return assets.Publication{}
	}
	return objects.Publication()
}

// announce tells the other nodes and this node's other loops what the server has found.
func (s *server) announce(current *node.Node, rollouts record.Record, err error) {
	n, stable, unknown := s.On(current), current, error(nil)
	was, _, wasUnknown := s.Stable.Get()
	switch id := rollouts.Roles[n.want.Role].Stable; {
	case err != nil && !aws.Denied(err):
		unknown = err
		_, hasDecided := s.decider.Last()
		if s.Follower.InTurn() || was == nil && hasDecided {
			stable = nil
		}
	case id != "" && id != n.objects.Publication().Short() && !n.objects.State().Unverified:
		stable = nil
	}
	if stable != was || (unknown == nil) != (wasUnknown == nil) {
		s.Stable.Set(stable, unknown)
	}

	if err != nil {
		if !s.failing {
			s.Logger.Warn("cannot update the roll-out record; roll-outs wait", "error", err)
		}
		s.failing = true
		return
	}
	s.failing = false
	if revision, _, _ := s.Revision.Get(); revision != rollouts.Revision {
		s.Revision.Set(rollouts.Revision, nil)
	}
}
