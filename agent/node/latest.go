package node

import "sync"

// Latest shares a Node that one goroutine replaces and others watch. It is not a latest.Value, because a generic type over a Node makes
// the linker keep every method of the AWS clients (docs/decisions/005). The zero value is ready to use.
type Latest struct {
	mu      sync.Mutex
	node    *Node
	stale   error
	changed chan struct{}
}

// Get returns the node, which callers must not modify, a channel that the next Set closes, and why the node may be out of date.
func (l *Latest) Get() (n *Node, changed <-chan struct{}, stale error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.changed == nil {
		l.changed = make(chan struct{})
	}
	return l.node, l.changed, l.stale
}

// Set replaces the node, which may be nil, and why it may be out of date.
func (l *Latest) Set(n *Node, stale error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.changed != nil {
		close(l.changed)
	}
	l.node, l.stale, l.changed = n, stale, nil
}
