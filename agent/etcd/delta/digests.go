package delta

import (
	"bytes"
	"crypto/sha256"
	"slices"

	"github.com/zeebo/blake3"

	"rekindle/internal/fips"
)

// digestSize is that of BLAKE3 and of SHA-256, in bytes.
const digestSize = 32

// sha256Frame begins a skippable frame of 32 bytes (RFC 8878, 3.1.2). Every zstd decoder passes over it, so deltas with and
// without it have the same format.
const sha256Frame = "\x5a\x2a\x4d\x18\x20\x00\x00\x00"

// WithDigests returns a head, a zstd stream, and the BLAKE3 of both. In FIPS mode the stream begins with a frame that has their SHA-256.
func WithDigests(head, packed []byte) []byte {
	var frame []byte
	if fips.Enabled() {
		frame = append([]byte(sha256Frame), sha256Of(head, packed)...)
	}

	raw := slices.Concat(head, frame, packed, make([]byte, digestSize))
	end := len(raw) - digestSize
	digest := blake3.Sum256(raw[:end])
	return append(raw[:end], digest[:]...)
}

// CutBLAKE3 returns a result of WithDigests without its end, and whether that fits.
func CutBLAKE3(raw []byte) ([]byte, bool) {
	end := max(0, len(raw)-digestSize)
	digest := blake3.Sum256(raw[:end])
	return raw[:end], bytes.Equal(digest[:], raw[end:])
}

// FitsSHA256 reports whether a stream has the right SHA-256, or was written without one.
func FitsSHA256(head, stream []byte) bool {
	rest, has := bytes.CutPrefix(stream, []byte(sha256Frame))
	return !has || len(rest) >= digestSize && bytes.Equal(rest[:digestSize], sha256Of(head, rest[digestSize:]))
}

func sha256Of(head, packed []byte) []byte {
	h := sha256.New()
	h.Write(head)
	h.Write(packed)
	return h.Sum(nil)
}
