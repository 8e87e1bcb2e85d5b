// Package labtest provides assets, regions and step helpers for tests that boot lab clusters.
package labtest

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"rekindle/test/lab/binaries"
	"rekindle/test/lab/demo"
	"rekindle/test/lab/region"
)

// Prepared holds the programs and assets that a package's clusters share. It is built once.
type Prepared struct {
	Programs binaries.Set
	Mirror   string // directory of the published objects
}

// Prepare builds the programs in dir and publishes the roles' assets. If agent is set, it uses that binary instead of building one.
func Prepare(ctx context.Context, dir, agent string, roles ...string) (Prepared, error) {
	programs, err := binaries.Build(ctx, filepath.Join(dir, "bin"), agent, binaries.Default)
	if err != nil {
		return Prepared{}, err
	}
	return Publish(ctx, dir, programs, roles...)
}

// Publish publishes the roles' assets under dir, using the given programs.
func Publish(ctx context.Context, dir string, programs binaries.Set, roles ...string) (Prepared, error) {
	mirror, err := demo.Mirror(ctx, dir, programs, roles...)
	return Prepared{programs, mirror}, err
}

// Start starts a region for a test, with a store whose objects are in the mirror. It has no nodes yet.
func (p Prepared) Start(ctx context.Context, t *testing.T, store string, o region.Options) *region.Region {
	t.Helper()
	o.Name, o.Binary, o.Standin = "cn-northwest-1", p.Programs.Rekindle, p.Programs.Standin
	r, err := region.Start(ctx, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(r.Close(), r.Err()); err != nil {
			t.Error(err)
		}
	})
	err = r.CreateStore(ctx, store)
	for _, name := range []string{"manifest.json", "cluster.yaml"} {
		var data []byte
		if err == nil {
			data, err = os.ReadFile(filepath.Join(p.Mirror, name))
		}
		if err == nil {
			err = r.WriteStore(ctx, store, name, data)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// Step runs a subtest and points *current at it meanwhile. Later steps depend on it, so a failure ends the parent test.
func Step(current **testing.T, name string, step func(t *testing.T)) {
	whole := *current
	whole.Helper()
	passed := whole.Run(name, func(t *testing.T) {
		*current = t
		step(t)
	})
	*current = whole
	if !passed {
		whole.FailNow()
	}
}

// TellLogs prints the agent logs of the region in dir, filtered by words if any are given. It omits lines about changed files and units.
func TellLogs(t *testing.T, dir string, words ...string) {
	t.Helper()
	logs, _ := filepath.Glob(filepath.Join(dir, "nodes", "*", "agent.log"))
	for _, path := range logs {
		text, err := os.ReadFile(path)
		if err != nil {
			continue
		}
		t.Log(path)
		for line := range strings.Lines(string(text)) {
			told := len(words) == 0 || slices.ContainsFunc(words, func(word string) bool { return strings.Contains(line, word) })
			if told && !strings.Contains(line, " changed ") {
				t.Log(strings.TrimSpace(line[:min(len(line), 1000)]))
			}
		}
	}
}
