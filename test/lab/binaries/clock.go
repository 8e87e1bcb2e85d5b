package binaries

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
)

// WithMovableClocks places an agent and an etcd in dir whose clock is off by the seconds in their node's /etc/clock-offset. All lab nodes
// share the host's clock, and a static binary's clock cannot be faked from outside, so testdata/clock is compiled in.
func (s Set) WithMovableClocks(ctx context.Context, dir string) (_ Set, err error) {
	s.Rekindle, err = program{name: "rekindle", module: "..", pkg: "./cmd/rekindle", version: "v0.0.0-test", clock: true}.place(ctx, dir)
	if err == nil {
		s.Etcd, err = program{name: "etcd", module: EtcdModule, pkg: ".", clock: true}.place(ctx, dir)
	}
	return s, err
}

// writeOverlay writes the file for `go build -overlay`.
func (p program) writeOverlay(module, path string) error {
	added := map[string]string{}
	if p.clock {
		for _, file := range []string{"clock.go", "clock_amd64.s"} {
			added[filepath.Join(module, p.module, p.pkg, file)] = filepath.Join(module, "lab/binaries/testdata/clock", file)
		}
	}

	overlay, err := json.Marshal(map[string]any{"Replace": added})
	if err != nil {
		return err
	}
	return os.WriteFile(path, overlay, 0o644)
}
