package assets

import (
	"context"
	"io"

	"rekindle/agent/store"
	"rekindle/internal/stall"
)

// ReadChunk returns a verified chunk of an object, without the cache. buffer has ChunkSize bytes, and holds the result. Sources,
// retries and errors are those of Fetch.
func (s *Store) ReadChunk(ctx context.Context, o Object, chunk int, buffer []byte) ([]byte, error) {
	ctx, cancel := withDefaultTimeout(ctx)
	defer cancel()
	_, length := chunkSpan(o.Size, chunk)
	data := buffer[:length]

	for sources := newFailover(s, o); ; {
		i, err := sources.next(ctx, chunk)
		if err != nil {
			return nil, err
		}
		if err = s.fill(ctx, s.sources[i], o, chunk, data); err == nil {
			s.health[i].recordSuccess()
			return data, nil
		}
		if ctx.Err() != nil {
			return nil, sources.abortedError(context.Cause(ctx))
		}
		if fatal := sources.failed(i, err); fatal != nil {
			return nil, fatal
		}
	}
}

// fill reads a chunk from one source, and verifies it.
func (s *Store) fill(ctx context.Context, src Source, o Object, chunk int, data []byte) error {
	ctx, timer := stall.Start(ctx, s.options.ReadTimeout, errStalled)
	defer timer.Stop()

	offset, length := chunkSpan(o.Size, chunk)
	body, err := src.Read(ctx, s.locate(o), store.Range{Offset: offset, Length: length})
	if err != nil {
		return cause(ctx, err)
	}
	defer body.Close()
	if _, err := io.ReadFull(store.Watch(body, timer), data); err != nil {
		return cause(ctx, err)
	}

	digest := chosenDigest()
	h := digest.new()
	h.Write(data)
	return digest.verify(h, o, chunk)
}
