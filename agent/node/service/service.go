// Package service gives the agent's long-running parts one lifecycle.
//
// A service is its settings and a function that blocks. It never takes new settings while it runs: the Supervisor stops it, and starts
// a successor. The agent's table of services is in agent/services.go.
package service

import (
	"context"
	"reflect"
)

// Service describes one service with one set of settings. Making the description has no effects.
type Service struct {
	// Name identifies the service to the Supervisor and to operators.
	Name string
	// Settings are all that the service takes from the configuration and the plan. They are plain data, compared with
	// reflect.DeepEqual: no functions, and no AWS clients (docs/decisions/005).
	Settings any
	// Run works until ctx ends, or until nothing is left to do. It retries its own failures. When it returns, its ports are closed,
	// its metrics unregistered and its goroutines ended. The end of ctx does not mean that the node leaves the cluster.
	// Run is nil if the node has no such service.
	Run func(ctx context.Context)

	// Begin, unless nil, is called before Run, and before any later service starts. It must not block.
	Begin func()
	// Clear, unless nil, takes the service's warnings out of the status once it has been stopped for a change. It is not called when
	// the agent stops, so the last status keeps them.
	Clear func()
	// Busy, unless nil, reports that the running service must not be interrupted. It then keeps its settings until a later update.
	Busy func() bool
}

// Same reports whether two descriptions of a service need no restart between them.
func (s Service) Same(other Service) bool {
	if s.Run == nil || other.Run == nil {
		return s.Run == nil && other.Run == nil
	}
	return reflect.DeepEqual(s.Settings, other.Settings)
}
