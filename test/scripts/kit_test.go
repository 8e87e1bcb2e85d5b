package scripts

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"

	"rekindle/test/lab/binaries"
	"rekindle/test/lab/boots/site"
)

var allRealistic = flag.Bool("realistic", false, "give all scripts the agent with the real times, and whole programs as assets")

// kit is what a script runs and publishes.
type kit struct {
	programs site.Programs
	assets   site.Programs
}

// buildKits returns a kit of the programs as they are, and one that saves time.
func buildKits(ctx context.Context, dir string) (whole, quick kit, err error) {
	programs, err := site.Build(ctx, dir, false) // without the race detector: the scripts start it three hundred times
	if err != nil {
		return whole, quick, err
	}
	whole = kit{programs: programs, assets: programs}
	quick = whole

	if os.Getenv("REKINDLE_BINARY") == "" && !*allRealistic {
		quick.programs.Rekindle, err = binaries.QuickAgent(ctx, filepath.Join(dir, "quick"))
	}
	for _, asset := range []*string{&quick.assets.Etcd, &quick.assets.Kubelet, &quick.assets.Standin} {
		err = errors.Join(err, writeLauncher(*asset+".sh", *asset))
		*asset += ".sh"
	}
	return whole, quick, err
}

// writeLauncher writes a script that becomes a program, under the script's name. Packing, hashing and copying the programs themselves
// costs each script seconds of processor time.
func writeLauncher(path, program string) error {
	return os.WriteFile(path, fmt.Appendf(nil, "#!/bin/bash\nexec -a \"$0\" '%s' \"$@\"\n", program), 0o755)
}

// path returns a PATH that finds the kit's agent first.
func (k kit) path(rest string) string {
	return filepath.Dir(k.programs.Rekindle) + string(os.PathListSeparator) + rest
}

func beRealistic(s script, args []string) error {
	if len(args) != 0 || s.site != nil {
		return errors.New("usage: realistic, before all other commands")
	}
	s.kit = whole
	s.Setenv("PATH", s.path(s.Getenv("PATH")))
	return nil
}
