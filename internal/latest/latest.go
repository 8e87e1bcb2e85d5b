// Package latest shares values that one goroutine updates and others watch.
package latest

import "sync"

// Value holds the most recent value and notifies watchers of updates.
type Value[T any] struct {
	mu      sync.Mutex
	value   T
	err     error // why the last update failed
	changed chan struct{}
}

// New returns an unset Value.
func New[T any]() *Value[T] { return &Value[T]{changed: make(chan struct{})} }

// Get returns the value, which callers must not modify, and a channel that the next Set closes. With an error it returns the last good
// value.
func (l *Value[T]) Get() (value T, changed <-chan struct{}, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.value, l.changed, l.err
}

// Set stores a new value, or the error that prevented an update.
func (l *Value[T]) Set(value T, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err = err; err == nil {
		l.value = value
	}
	close(l.changed)
	l.changed = make(chan struct{})
}
