package binaries

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
)

// Released returns the path of an earlier commit's agent. The first call builds it from the repository's history.
func Released(ctx context.Context, commit string) (string, error) {
	module, err := moduleDir(ctx)
	if err != nil {
		return "", err
	}

	var said strings.Builder
	build := exec.CommandContext(ctx, filepath.Join(module, "lab/binaries/released.sh"), commit)
	build.Stderr = &said
	path, err := build.Output()
	if err != nil {
		return "", fmt.Errorf("building %s, which needs the git history: %w\n%s", commit, err, &said)
	}
	return strings.TrimSpace(string(path)), nil
}
