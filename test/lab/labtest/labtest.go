// Package labtest has the cluster type of the suites on simulated nodes, and the programs and assets that their clusters share.
package labtest

import (
	"cmp"
	"context"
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
	Mirror   string // directory of the published objects; "" if the test publishes its own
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

// StartRegion starts a region whose nodes run the prepared programs. The caller closes it.
func (p Prepared) StartRegion(ctx context.Context, o region.Options) (*region.Region, error) {
	o.Name, o.Binary, o.Standin = cmp.Or(o.Name, "cn-northwest-1"), cmp.Or(o.Binary, p.Programs.Rekindle), p.Programs.Standin
	return region.Start(ctx, o)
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
