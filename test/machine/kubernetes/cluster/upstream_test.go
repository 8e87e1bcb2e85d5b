package cluster

import (
	"strings"
	"testing"
)

// A mistake in --with is refused before the builds, which take half an hour.
func TestPrepareChecksAddonsFirst(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	for addon, want := range map[string]string{"esb": `no add-on "esb": choose among [cilium ebs`, "ebs": "install helm"} {
		err := Prepare(t.Context(), Options{Dir: t.TempDir(), Addons: []string{"network-policy", addon}})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", addon, err, want)
		}
	}
}
