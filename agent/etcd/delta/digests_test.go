package delta

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/zeebo/blake3"

	"rekindle/internal/fips"
)

// The reader does not remove the frame, so zstd has to skip it.
func TestSHA256InFIPSMode(t *testing.T) {
	if !fips.Enabled() { // the mode belongs to the process
		again := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		again.Env = append(os.Environ(), "GODEBUG=fips140=only")
		if out, err := again.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}

	want := sample(random(1), 7, 50)
	raw := encode(t, want)
	if got, err := Decode(raw); err != nil || len(got.Changes) != len(want.Changes) {
		t.Fatalf("got %v, want %d changes", err, len(want.Changes))
	}

	changed, _ := CutBLAKE3(raw)
	changed[bytes.Index(changed, []byte(sha256Frame))+len(sha256Frame)] ^= 1
	digest := blake3.Sum256(changed)
	if _, err := Decode(append(changed, digest[:]...)); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "sha256") {
		t.Errorf("with a right BLAKE3 and a wrong SHA-256: got %v, want it damaged", err)
	}
}
