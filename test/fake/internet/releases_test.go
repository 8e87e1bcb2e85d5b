package internet

import (
	"crypto/sha256"
	"testing"
)

// Tests tell one version of a program from another by its digest.
func TestNoTwoFilesOfNoiseAreEqual(t *testing.T) {
	i, err := Open(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer i.Close()

	paths := map[[sha256.Size]byte]string{}
	for _, path := range []string{"/v1/runc.amd64", "/v1/runc.arm64", "/v2/runc.amd64"} {
		release := Release{Host: "downloads.example", Path: path, Sums: path + ".sha256"}
		if err := i.PublishNoise(map[string]Release{"runc": release}); err != nil {
			t.Fatal(err)
		}

		sum := sha256.Sum256(i.files(release.Host).files[path])
		if other, seen := paths[sum]; seen {
			t.Errorf("got the same bytes for %s and %s, want different ones", other, path)
		}
		paths[sum] = path
	}
}
