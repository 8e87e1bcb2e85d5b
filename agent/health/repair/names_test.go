package repair

import (
	"testing"

	"rekindle/agent/store/storekey"
)

// Masters of different releases share the record. Rules of node-problem-detector name the check.
func TestNames(t *testing.T) {
	for got, want := range map[string]string{
		storekey.Replacements: "locks/replacements.json",
		apiServer:             "api-server",
	} {
		if got != want {
			t.Errorf("got the name %q, want %q", got, want)
		}
	}
}
