// Package fips says whether this process keeps to the algorithms of FIPS 140-3. docs/reference/compliance.md lists what that covers.
package fips

import (
	"crypto/fips140"
	"strings"
	"sync/atomic"
)

// selected belongs to the process, like Go's own mode. It is never unset, since the approved algorithms are only slower.
var selected atomic.Bool

// Select is called for a configuration with `fips: true`.
func Select() { selected.Store(true) }

// Enabled reports whether data is verified with SHA-256, even where BLAKE3 is faster.
func Enabled() bool { return selected.Load() || fips140.Enabled() }

// Module returns the version of Go's cryptographic module if this program was built with a frozen one and runs in its FIPS mode, or "".
func Module() string {
	if version := fips140.Version(); fips140.Enabled() && strings.HasPrefix(version, "v") {
		return version
	}
	return ""
}

// HasEndpoints reports whether AWS has FIPS endpoints in a region. The SDK makes up their names for any. A service may still
// lack one, as in us-iso*. The operator then names its ordinary endpoint, because the agent must not leave FIPS unasked.
func HasEndpoints(region string) bool {
	return strings.HasPrefix(region, "us-") || strings.HasPrefix(region, "ca-")
}
