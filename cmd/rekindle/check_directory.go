package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/pflag"

	"rekindle/agent/config"
	"rekindle/internal/heap"
	"rekindle/internal/human"
	"rekindle/operator/directory"
	"rekindle/operator/directory/check"
	"rekindle/operator/mirror"
)

// userDataFlags name the files that override a directory's cluster.yaml.
type userDataFlags struct {
	configs []string
	groups  string
}

// addGroups registers --user-data. Each command describes its own --config.
func (f *userDataFlags) addGroups(set *pflag.FlagSet) {
	set.StringVar(&f.groups, "user-data", "", "for a DIR: `file` with the output of \"terraform output -json user_data\"; each group gets its own")
}

// readDirectory reads a cluster's directory, with the files that override its cluster.yaml. The caller closes it.
func (f *userDataFlags) readDirectory(ctx context.Context, stdin io.Reader, dir string, signingKeys ...string) (*directory.Directory, error) {
	heap.CollectLessOften()
	layers, problems, err := readLayers(stdin, f.configs)
	if err = cmp.Or(err, problems.Err()); err != nil {
		return nil, exit{exitUsage, err}
	}

	userData := directory.UserData{Overrides: layers}
	if f.groups != "" {
		data, err := readInput(stdin, f.groups)
		if err == nil {
			userData.Groups, err = directory.ParseGroups(f.groups, data)
		}
		if err != nil {
			return nil, exit{exitUsage, err}
		}
	}
	return directory.Read(ctx, dir, directory.Options{UserData: userData, SigningKeys: signingKeys})
}

// checkDirectory checks a directory and its downloads. It ends with ctx.
func checkDirectory(ctx context.Context, d *directory.Directory, o check.Options) (check.Report, error) {
	var report check.Report
	if err := unlessInterrupted(ctx, func() {
		d.Problems = append(d.Problems, mirror.Check(d)...)
		report = check.Directory(d, o)
	}); err != nil {
		return check.Report{}, err
	}
	return report, nil
}

// checkDirectory prints what is wrong with a directory, and reports whether it has no errors.
func (f *checkFlags) checkDirectory(ctx context.Context, stdin io.Reader, stdout io.Writer, dir string) (ok bool, err error) {
	d, err := f.readDirectory(ctx, stdin, dir)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	if f.node != "" {
		d.Facts = &f.facts
	}

	report, err := checkDirectory(ctx, d, check.Options{Role: f.role, Arches: f.arches, NoPrograms: f.noPrograms})
	if err != nil {
		return false, err
	}
	report.Print(stdout)
	f.results = append(f.results, checkResult{Name: dir, OK: report.Errors() == 0, Findings: report.Entries()})
	if n := report.Errors(); n > 0 {
		fmt.Fprintf(stdout, "%s: %s\n", dir, human.Paint(stdout, human.Red, human.Count(n, "error", "errors")))
		return false, nil
	}

	support := config.Support(d.Config("", "").Readable.Kubernetes.OnNodes().Version, time.Now())
	fmt.Fprintf(stdout, "%s: %s: %s\n", dir, human.Paint(stdout, human.Green, "ok"), human.Join("; ", report.Scope(), support))
	return true, nil
}
