package release

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
)

// compilerFlags shorten the first build. The programs are stripped, so debugging information is wasted. The end-to-end tests mostly wait, so
// optimising them is too. The last pattern that matches a package applies.
var compilerFlags = []string{"-trimpath", "-gcflags=all=-dwarf=false", "-gcflags=k8s.io/kubernetes/test/e2e/...=-dwarf=false -N -l"}

// compilerEnv lets the compiler and the linker use more memory to collect garbage less often.
var compilerEnv = []string{"GOGC=400", "GOMEMLIMIT=4GiB"}

// build runs a go command in a module's directory to build a program, unless the command and the sources are unchanged since the last
// build. Go's own cache drops entries unused for five days, and even a hit takes seconds per program.
func (p Programs) build(ctx context.Context, program, source, verb string, args ...string) error {
	key, err := fingerprint(source, append([]string{verb}, args...))
	if err != nil {
		return err
	}
	kept := p.Path("." + program + ".built")
	if was, err := os.ReadFile(kept); err == nil && string(was) == key {
		if _, err := os.Stat(p.Path(program)); err == nil {
			return nil
		}
	}
	if verb != "install" {
		args = append([]string{"-o", p.Path(program)}, args...)
	}
	if err := command(ctx, source, append([]string{"GOBIN=" + p.Dir}, compilerEnv...), "go", slices.Concat([]string{verb}, compilerFlags, args)...); err != nil {
		return err
	}
	return os.WriteFile(kept, []byte(key), 0o644)
}

// fingerprint hashes the command, the Go version, and the Go and module files in dir.
func fingerprint(dir string, args []string) (string, error) {
	sum := sha256.New()
	fmt.Fprintf(sum, "%s %q\n", runtime.Version(), args)
	for _, pattern := range []string{"*.go", "go.*"} {
		files, err := filepath.Glob(filepath.Join(dir, pattern))
		if err != nil {
			return "", err
		}
		for _, file := range files {
			content, err := os.ReadFile(file)
			if err != nil {
				return "", err
			}
			fmt.Fprintf(sum, "%s %d\n%s", filepath.Base(file), len(content), content)
		}
	}
	return fmt.Sprintf("%x\n", sum.Sum(nil)), nil
}
