package pods

import (
	"fmt"
	"os"
	"path/filepath"

	"rekindle/test/lab/standin/root"
)

// runtimePath has the path of the default runtime's program. Only containerd writes it.
const runtimePath = dir + "/runtime"

// SetRuntime records the program that new pods need.
func SetRuntime(program string) error {
	if err := os.MkdirAll(root.Path(dir), 0o755); err != nil {
		return err
	}
	return os.WriteFile(root.Path(runtimePath), []byte(program), 0o644)
}

// CheckRuntime returns containerd's error if no new pod can start. Pods that run already are not affected.
func CheckRuntime() error {
	program, _ := os.ReadFile(root.Path(runtimePath))
	if !filepath.IsAbs(string(program)) {
		return nil
	}
	if _, err := os.Stat(root.Path(string(program))); err != nil {
		return fmt.Errorf("failed to create shim task: OCI runtime create failed: fork/exec %s: no such file or directory", program)
	}
	return nil
}
