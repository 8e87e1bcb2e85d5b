package history

import (
	"context"
	"iter"
	"sync"
)

type result[T any] struct {
	value T
	err   error
}

// ahead yields each item with what read returns for it, in order. It reads up to limit items before they are asked for.
func ahead[I, T any](ctx context.Context, items []I, limit int, read func(context.Context, I) (T, error)) iter.Seq2[I, result[T]] {
	return func(yield func(I, result[T]) bool) {
		var readers sync.WaitGroup
		defer readers.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()

		var queue []chan result[T]
		for i, item := range items {
			for _, next := range items[i+len(queue) : min(i+limit, len(items))] {
				done := make(chan result[T], 1)
				queue = append(queue, done)
				readers.Go(func() {
					value, err := read(ctx, next)
					done <- result[T]{value, err}
				})
			}

			if !yield(item, <-queue[0]) {
				return
			}
			queue = queue[1:]
		}
	}
}
