package assets

import (
	"context"
	"os"

	"golang.org/x/time/rate"

	"rekindle/internal/osfile"
)

// pacedRate is a quarter of what a gp3 volume writes by default, in bytes a second. More delays etcd's flushes, and less delays roll-outs.
const pacedRate = 32 << 20

type paceKey struct{}

// Paced returns a context whose fetches leave most of the disk to etcd. They write slowly and at once, so that no flush finds a backlog.
func Paced(ctx context.Context) context.Context {
	return context.WithValue(ctx, paceKey{}, rate.NewLimiter(pacedRate, bufferSize))
}

// pace follows a write of at most bufferSize bytes.
func pace(ctx context.Context, file *os.File, offset int64, length int) {
	if limiter, ok := ctx.Value(paceKey{}).(*rate.Limiter); ok {
		osfile.StartWriteback(file, offset, int64(length))
		_ = limiter.WaitN(ctx, length) // the next read fails if ctx has ended
	}
}
