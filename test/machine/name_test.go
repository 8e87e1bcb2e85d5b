//go:build machine

package machine

import (
	"strings"
	"testing"

	"rekindle/test/machine/nspawn"
)

// Two machines of one name would share their cgroups. The second is refused while the first runs, and leaves it alone.
func TestOneMachineOfAName(t *testing.T) {
	first := blank(t, nspawn.Options{PrivateNetwork: true})
	second := blank(t, nspawn.Options{PrivateNetwork: true})
	first.boot()

	if err := second.Boot(t.Context()); err == nil || !strings.Contains(err.Error(), "already runs") {
		t.Fatalf("the second boot: got %v, want a refusal", err)
	}
	if err := second.Kill(t.Context()); err != nil {
		t.Fatal(err)
	}
	first.run("systemctl", "show", "--property=Version")

	if err := first.Kill(t.Context()); err != nil {
		t.Fatal(err)
	}
	second.boot()
}
