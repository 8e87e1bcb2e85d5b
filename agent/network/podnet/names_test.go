package podnet

import (
	"testing"

	"rekindle/agent/store/storekey"
)

// Masters of different releases share the record. Operators name the interface in firewalls and in NetworkManager.
func TestNames(t *testing.T) {
	for got, want := range map[string]string{
		storekey.Network: "discovery/network.json",
		overlayInterface: "vxlan.rekindle",
	} {
		if got != want {
			t.Errorf("got the name %q, want %q", got, want)
		}
	}
}
