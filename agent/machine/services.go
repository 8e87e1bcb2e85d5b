package machine

import (
	"context"
	"sync"
	"sync/atomic"

	"rekindle/agent/health/bulletin"
	"rekindle/agent/node"
	"rekindle/agent/node/service"
)

// Stage says how far a boot has come, and so which services can run.
type Stage int

// The stages.
const (
	StageLoaded  Stage = iota // the configuration and the facts are known
	StageDrafted              // the plan is made; the volumes may come much later
	StagePlanned              // the volumes are mounted
	StageServing              // the machine has certificates: this plan's, or those of an earlier boot
	StagePlaced               // this plan's files are in place; its units and the API server may come much later
)

// Services keeps the agent's services in line with a node's settings. The agent sets the first group of fields.
type Services struct {
	*node.Base
	List       func(*node.Node, Stage) []service.Service // a node's services up to a stage, in the order in which they start
	Supervisor *service.Supervisor
	Restart    func() // restarts the whole agent
	Bulletins  *bulletin.Poster
	Current    *node.Latest // the node whose files were last put in place

	HeedsNotices atomic.Bool // the boot has started the lifecycle service

	mu         sync.Mutex  // keeps Resume from replacing the boot's services
	supervised node.Latest // the node whose settings the supervisor was last given
	resumed    node.Latest // the last agent's node, after Resume
}

// Update gives n's settings to the services up to a stage. From StagePlanned on, nothing may change n afterwards.
func (s *Services) Update(n *node.Node, reached Stage) {
	if reached == StagePlaced {
		s.saveForResume(n)
	}
	if s.Once {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()

	if reached >= StagePlanned {
		s.supervised.Set(n, nil)
	}
	if reached >= StageDrafted && isServer(n) {
		s.Bulletins.SetStore(n.Records, n.Facts.Instance.ID)
		s.Bulletins.Serve(n.API().Own != "")
	}
	if err := s.Supervisor.Update(s.List(n, reached)); err != nil {
		s.Logger.Error("the agent restarts", "error", err)
		s.Restart()
	}
}

// saveForResume keeps the services' settings for the next agent, also if this agent is stopping.
func (s *Services) saveForResume(n *node.Node) {
	if err := s.SaveApplied(context.Background(), n); err != nil {
		s.Logger.Warn("cannot save the settings with which a restarted agent resumes etcd's backups: check for a full /run", "error", err)
	}
}

// Resume starts services for the node that the last agent has applied, unless the boot has started its own. They run without settings, so
// the boot replaces them.
func (s *Services) Resume(n *node.Node, services []service.Service) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.HeedsNotices.Load() {
		return nil
	}

	s.Logger.Info("the boot is not over: etcd's backups and the lifecycle notices resume with the settings of the last apply")
	s.resumed.Set(n, nil)
	if isServer(n) {
		s.Bulletins.SetStore(n.Records, n.Facts.Instance.ID)
		s.Bulletins.Serve(n.API().Own != "")
	}
	for i := range services {
		services[i].Settings = nil
	}
	return s.Supervisor.Update(services)
}

// Supervised returns the node whose settings the services run with, or nil before StagePlanned.
func (s *Services) Supervised() *node.Node {
	n, _, _ := s.supervised.Get()
	return n
}

// Latest returns the current node. Until the first files are in place, it returns the booting node, or else the last agent's node. A
// service calls other parts of the agent with this node, so the service need not restart when their settings change.
func (s *Services) Latest() *node.Node {
	if n, _, _ := s.Current.Get(); n != nil {
		return n
	}
	if n := s.Supervised(); n != nil {
		return n
	}
	n, _, _ := s.resumed.Get()
	return n
}

// isServer reports whether a node's plan has an API server or etcd.
func isServer(n *node.Node) bool {
	_, api := node.OwnServer(n.Want)
	return api || len(n.Want.Etcd) > 0
}
