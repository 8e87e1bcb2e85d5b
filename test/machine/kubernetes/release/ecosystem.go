package release

import (
	"context"
	"os"
	"path/filepath"
)

// Project is another project's program. It is built inside its own module, with the dependencies that the project has pinned.
type Project struct {
	Name    string
	Module  string // with @VERSION
	Package string
	Tags    string // build tags, with commas
	Stamp   string // linker flags that set its version
	Arch    string // a GOARCH, if it is not the host's
}

// ecosystemToolchain is the newest Go that one of the projects asks for. With one version, they share compiled packages.
const ecosystemToolchain = "GOTOOLCHAIN=go1.27.4"

// Source downloads one of their modules, and returns its directory.
func Source(ctx context.Context, module string) (string, error) {
	_, dir, err := download(ctx, os.TempDir(), module, ecosystemToolchain)
	return dir, err
}

// Build builds the program unless it is cached, and returns its path. The large ones take ten minutes on two cores.
func (project Project) Build(ctx context.Context) (string, error) {
	p := Programs{Dir: filepath.Join(Cache, "ecosystem", project.Arch), env: []string{ecosystemToolchain, "GOARCH=" + project.Arch}}
	if err := os.MkdirAll(p.Dir, 0o755); err != nil {
		return "", err
	}
	lock, err := p.lock()
	if err != nil {
		return "", err
	}
	defer lock.Close()

	source, err := Source(ctx, project.Module)
	if err != nil {
		return "", err
	}
	versioned := "-s -w " + project.Stamp + " -X main.module=" + project.Module // so that another version is built again
	return p.Path(project.Name), p.build(ctx, project.Name, source, "build", "-mod=readonly", "-tags="+project.Tags, "-ldflags", versioned, project.Package)
}
