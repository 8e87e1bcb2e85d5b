package backup

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/zeebo/blake3"

	"rekindle/internal/fips"
)

// ErrDamaged means that a backup differs from what was written. Retrying does not help; use another backup. After any other read error
// the backup's state is unknown.
var ErrDamaged = errors.New("the backup is damaged")

// Damaged marks err as ErrDamaged without changing its message, for example in the delta function passed to Verify.
func Damaged(err error) error { return damage{err} }

// damage wraps an error so that it matches ErrDamaged but keeps its own message.
type damage struct{ error }

func (d damage) Unwrap() error        { return d.error }
func (d damage) Is(target error) bool { return target == ErrDamaged }

// Decoder returns a decoder for Chunk.Decode. Its memory is limited to one chunk, whatever size a frame claims.
func Decoder() (*zstd.Decoder, error) {
	return zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(ChunkSize))
}

// Decode decompresses a frame and verifies its length and digest. It reuses buffer if that is large enough. All errors match ErrDamaged.
func (c Chunk) Decode(decoder *zstd.Decoder, frame, buffer []byte, length int64) ([]byte, error) {
	data, err := decoder.DecodeAll(frame, buffer[:0])
	switch {
	case err != nil:
		return nil, damage{err}
	case int64(len(data)) != length:
		return nil, damage{fmt.Errorf("%d bytes, want %d", len(data), length)}
	}
	return data, c.check(data, !fips.Enabled() && blake3Faster())
}

// check verifies data against one of the digests. The manifest has both, so they are equally trusted.
func (c Chunk) check(data []byte, byBLAKE3 bool) error {
	name, got, want := "blake3", "", c.BLAKE3
	if byBLAKE3 {
		got = blake3Of(data)
	} else {
		name, got, want = "sha256", sha256Of(data), c.SHA256
	}
	if got != want {
		return damage{fmt.Errorf("%s is %s, want %s", name, got, want)}
	}
	return nil
}

// blake3Faster reports whether BLAKE3 beats SHA-256 on this CPU. It measures once, because CPU flags are a poor guide.
var blake3Faster = sync.OnceValue(func() bool {
	block := make([]byte, 64<<10)
	return fastest(func() { blake3Of(block) }) <= fastest(func() { sha256Of(block) })
})

func fastest(work func()) time.Duration {
	best := time.Duration(1<<63 - 1)
	for range 3 {
		start := time.Now()
		work()
		best = min(best, time.Since(start))
	}
	return best
}

func sha256Of(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

func blake3Of(data []byte) string {
	sum := blake3.Sum256(data)
	return hex.EncodeToString(sum[:])
}
