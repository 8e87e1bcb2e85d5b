package cluster

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"rekindle/test/machine/kubernetes/release"
	"rekindle/test/machine/nspawn"
	"rekindle/test/machine/region"
)

// Flags holds the flags common to all commands that boot a cluster.
type Flags struct {
	Out string // output directory

	binary, version, etcd, config, prebuilt, name string
}

// AddFlags registers the flags. --out defaults to out/NAME in the repository.
func AddFlags(name string) *Flags {
	f := &Flags{name: name}
	flag.StringVar(&f.binary, "binary", "", "the agent (default: what make build makes)")
	flag.StringVar(&f.Out, "out", "", "gets what the command leaves, and the logs of machines that fail (default: out/"+name+" in the repository)")
	flag.StringVar(&f.version, "kubernetes", release.Default.Kubernetes, "the version")
	flag.StringVar(&f.etcd, "etcd", "", "the version of etcd (default: the agent's)")
	flag.StringVar(&f.config, "config", "", "a file with more of cluster.yaml")
	flag.StringVar(&f.prebuilt, "prebuilt", "", "absolute path of a directory with programs, or of one that rekindle mirror has filled")
	return f
}

// Options converts the parsed flags. Dir is empty in the initial process, and set in the child that Begin starts to host the machines.
func (f *Flags) Options() (o Options, err error) {
	gomod, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return o, err
	}
	module := filepath.Dir(string(gomod))
	f.binary = cmp.Or(f.binary, filepath.Join(module, "..", "bin", "rekindle"))
	f.Out = cmp.Or(f.Out, filepath.Join(module, "..", "out", f.name))
	for _, path := range []*string{&f.binary, &f.Out} {
		if *path, err = filepath.Abs(*path); err != nil { // the S3 server changes the working directory
			return o, err
		}
	}
	o = Options{Dir: region.RunDir(), Binary: f.binary, Module: module, Versions: release.Default}
	o.Versions.Kubernetes, o.Versions.Etcd = f.version, f.etcd
	if f.config != "" {
		data, err := os.ReadFile(f.config)
		if err != nil {
			return o, err
		}
		o.Config = string(data)
	}
	if f.prebuilt != "" {
		err = o.usePrebuilt(f.prebuilt)
	}
	return o, err
}

// Main runs a package's tests in the process that hosts the machines, and returns the exit code. It stores the options in o for the tests.
// change may adjust them.
func (f *Flags) Main(tests func() int, o *Options, change func(*Options)) int {
	flag.Parse()
	err := error(nil)
	if *o, err = f.Options(); err == nil {
		change(o)
		if o.Dir == "" {
			var code int
			if code, err = Begin(context.Background(), *o); err == nil {
				return code
			}
		} else if err = region.Enter(); err == nil {
			return tests()
		}
	}
	fmt.Fprintln(os.Stderr, f.name+":", err)
	return 1
}

// Begin prepares a run and re-executes this command as the process that hosts the machines.
func Begin(ctx context.Context, o Options) (code int, err error) {
	if err := nspawn.AllowContainers(); err != nil { // before the slow builds
		return 1, err
	}
	if o.Dir, err = os.MkdirTemp("/var/tmp", "rekindle-cluster-"); err != nil {
		return 1, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(o.Dir)) }()
	if err := Prepare(ctx, o); err != nil {
		return 1, err
	}
	if o.Prepared != nil {
		if err := o.Prepared(ctx, o); err != nil {
			return 1, err
		}
	}
	return region.Apart(ctx, o.Dir)
}
