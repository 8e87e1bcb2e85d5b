package release

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// download fetches a module. Without @VERSION, it uses the version that the module in source requires. It returns the version, without
// "v", and the module's directory.
func download(ctx context.Context, source, module string, env ...string) (version, dir string, err error) {
	c := exec.CommandContext(ctx, "go", "mod", "download", "-json", module)
	c.Dir, c.Env = source, append(os.Environ(), env...)
	out, err := c.Output()
	if err != nil {
		return "", "", fmt.Errorf("go mod download %s: %w", module, err)
	}
	var found struct{ Version, Dir string }
	if err := json.Unmarshal(out, &found); err != nil {
		return "", "", fmt.Errorf("go mod download %s: %w", module, err)
	}
	return strings.TrimPrefix(found.Version, "v"), found.Dir, nil
}
