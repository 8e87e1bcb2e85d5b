package site

import (
	"context"
	"os"

	"rekindle/test/lab/binaries"
	"rekindle/test/lab/node"
)

// Programs holds the paths of the binaries that run on machines.
type Programs = binaries.Set

// Build places the stand-ins and the agent in dir; REKINDLE_BINARY selects a prebuilt agent instead. Call Build before OpenStores, which
// changes the working directory. Build also makes this process the reaper of the machines' orphaned processes.
func Build(ctx context.Context, dir string, race bool) (_ Programs, err error) {
	if err := node.Adopt(); err != nil {
		return Programs{}, err
	}
	agent := os.Getenv("REKINDLE_BINARY")
	if agent == "" {
		if agent, err = binaries.Agent(ctx, dir, race); err != nil {
			return Programs{}, err
		}
	}
	return binaries.Build(ctx, dir, agent, binaries.Default)
}
