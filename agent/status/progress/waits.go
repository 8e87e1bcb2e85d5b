package progress

import "context"

// WaitFunc ends a wait that Waits.Begin announced. Calling it again does nothing.
type WaitFunc func()

// Waits tracks what the agent is waiting for. status.Recorder implements it. Packages get it from their context, so that a wait appears
// in `rekindle status` while it lasts.
type Waits interface {
	// Begin announces a wait with its name ("tags: role") and the condition that ends it. The deadline is taken from ctx.
	Begin(ctx context.Context, name, forWhat string) WaitFunc
}

type waitsKey struct{}

// WithWaits returns a context whose waits are reported to w.
func WithWaits(ctx context.Context, w Waits) context.Context {
	return context.WithValue(ctx, waitsKey{}, w)
}

// Waiting announces a wait to the Waits in ctx, if any. Call the returned function when the wait is over.
func Waiting(ctx context.Context, name, forWhat string) WaitFunc {
	return WaitingOn(ctx, name, forWhat).Done
}

// WaitingOn is like Waiting, for callers that poll. They can report the result of the last attempt, so that an operator also sees why the
// wait continues. Call Done when the wait is over.
//
//	wait := progress.WaitingOn(ctx, "join: certificates", "a master that signs them")
//	defer wait.Done()
//	...
//	wait.Update(err.Error())
func WaitingOn(ctx context.Context, name, forWhat string) *Ongoing {
	switch w := ctx.Value(waitsKey{}).(type) {
	case updatableWaits:
		return w.BeginOn(ctx, name, forWhat)
	case Waits:
		return &Ongoing{done: w.Begin(ctx, name, forWhat)}
	}
	return new(Ongoing)
}

// updatableWaits is an optional extension of Waits. status.Recorder implements it.
type updatableWaits interface {
	BeginOn(ctx context.Context, name, forWhat string) *Ongoing
}

// Ongoing is a wait in progress. Its methods are safe for concurrent use and do nothing after Done. The zero value reports nothing.
type Ongoing struct {
	update func(last string)
	done   WaitFunc
}

// NewOngoing returns a wait whose Update calls update and whose Done calls done. It is for implementations of Waits.
func NewOngoing(update func(last string), done WaitFunc) *Ongoing { return &Ongoing{update, done} }

// Update records the result of the last attempt, replacing the previous one.
func (o *Ongoing) Update(last string) {
	if o.update != nil {
		o.update(last)
	}
}

// Done ends the wait.
func (o *Ongoing) Done() {
	if o.done != nil {
		o.done()
	}
}
