//go:build fleet

// Package fleet runs failure and maintenance scenarios against a real Kubernetes cluster. Each machine has its own systemd as PID 1 and
// belongs to an Auto Scaling group. It needs root, systemd-nspawn, debootstrap and /dev/net/tun:
//
//	cd test && go test -tags fleet -count=1 -timeout 30m ./machine/fleet
//
// docs/dev/tests.md describes what these tests do and do not cover.
package fleet

import (
	"os"
	"testing"

	"rekindle/test/machine/kubernetes/cluster"
)

// newVersion is the agent version the upgrade installs.
const newVersion = "v0.2.0"

var (
	given   = cluster.AddFlags("fleet")
	options cluster.Options // set by TestMain
)

// TestMain builds the image and runs the tests in their own PID, mount and network namespaces, so no machine can outlive them.
func TestMain(m *testing.M) {
	os.Exit(given.Main(m.Run, &options, func(o *cluster.Options) { o.Newer, o.Route53 = newVersion, true }))
}
