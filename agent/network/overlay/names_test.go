package overlay

import "testing"

// Operators name the device in firewalls and in NetworkManager, and package podnet names it in its rules.
func TestDeviceName(t *testing.T) {
	if want := "vxlan.rekindle"; Device != want {
		t.Errorf("got the name %q, want %q", Device, want)
	}
}
