package assets

import (
	"crypto/sha256"
	"encoding/hex"
	"hash"
	"sync"
	"time"

	"github.com/zeebo/blake3"

	"rekindle/internal/fips"
)

// digest is one of the two hash algorithms that can verify a chunk. The manifest has both digests, so they are equally trusted.
type digest struct {
	name string
	new  func() hash.Hash
	of   func(Chunk) string
}

var (
	bySHA256 = digest{"sha256", sha256.New, func(c Chunk) string { return c.SHA256 }}
	byBLAKE3 = digest{"blake3", func() hash.Hash { return blake3.New() }, func(c Chunk) string { return c.BLAKE3 }}
)

// verify compares the hash of a chunk with the manifest.
func (d digest) verify(h hash.Hash, o Object, chunk int) error {
	if got, want := sum(h), d.of(o.Chunks[chunk]); got != want {
		return &corruption{chunk: chunk, digest: d.name, got: got, want: want}
	}
	return nil
}

// chosenDigest returns the digest that verifies chunks.
func chosenDigest() digest {
	if fips.Enabled() {
		return bySHA256
	}
	return fastest()
}

// fastest returns the digest that this CPU computes faster. It measures once, for about a millisecond, because CPU flags are a poor
// guide: on x86, BLAKE3's AVX2 code beats even the SHA instructions; on arm64, BLAKE3 has no such code and the SHA instructions win.
var fastest = sync.OnceValue(func() digest {
	if hashTime(byBLAKE3) <= hashTime(bySHA256) {
		return byBLAKE3
	}
	return bySHA256
})

// hashTime returns the best of three timings, so that a preempted run does not skew the result.
func hashTime(d digest) time.Duration {
	block := make([]byte, 64<<10)
	h := d.new()
	best := time.Duration(1<<63 - 1)
	for range 3 {
		start := time.Now()
		h.Write(block)
		h.Sum(nil)
		best = min(best, time.Since(start))
		h.Reset()
	}
	return best
}

func sum(h hash.Hash) string { return hex.EncodeToString(h.Sum(nil)) }

func sha256Of(data []byte) string {
	s := sha256.Sum256(data)
	return hex.EncodeToString(s[:])
}
