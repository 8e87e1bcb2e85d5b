package directory

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/controlplane/addons"
	"rekindle/agent/controlplane/addons/objects"
	"rekindle/agent/plan"
	"rekindle/internal/human"
)

// renderTimeout limits one run of helm or kubectl. The largest charts take seconds, but a kustomization may download its bases.
const renderTimeout = 2 * time.Minute

// source is what a directory of add-ons is rendered from.
type source struct {
	command []string // runs in the directory
	inputs  []string // the directory's entries that are not published
	header  string   // precedes what the command prints
}

// render replaces a chart or a kustomization in dir with its objects. It does nothing for any other directory.
func (d *Directory) render(ctx context.Context, dir string) error {
	from, err := d.findSource(dir)
	if from.inputs == nil {
		return err
	}
	if dir == addons.StoreDir { // it would replace all other add-ons
		d.report(dir, config.Problem{Message: "is itself a chart or a kustomization", Remedy: "move that into a directory below it"})
		return nil
	}
	if asBase.MatchString(dir) {
		d.report(dir, config.Problem{Message: "is applied, like every kustomization below addons/", Warning: true,
			Remedy: "keep bases and other clusters' overlays in a hidden directory at the top, such as .kustomize"})
	}
	if _, err := fs.Stat(d.files, path.Join(dir, addons.Rendered)); err == nil {
		d.report(path.Join(dir, addons.Rendered), config.Problem{Message: "is replaced by what its directory renders", Remedy: "delete it", Warning: true})
	}

	target := path.Join(dir, addons.Rendered)
	for _, name := range append(from.inputs, addons.Rendered) {
		d.omitted[path.Join(dir, name)] = true
	}

	var first, second []byte
	if err == nil {
		first, err = d.run(ctx, dir, from.command)
	}
	if err == nil && from.command[0] == "helm" {
		second, err = d.run(ctx, dir, from.command)
	}
	if err != nil {
		d.Unrendered = true
		d.report(dir, config.Problem{Message: err.Error()})
		return ctx.Err()
	}
	if second != nil && !bytes.Equal(first, second) {
		d.report(dir, config.Problem{Message: "the chart makes random values, such as passwords or certificates, so every publication replaces them",
			Remedy: "set them in its values, or name a Secret that exists", Warning: true})
	}
	for _, name := range []string{releaseFile, "kustomization.yaml", "kustomization.yml"} { // rendering drops their comments
		if data, _ := d.readFile(path.Join(dir, name)); plan.KeepsPlaceholders(string(data)) {
			from.header += plan.KeepLine + "\n"
		}
	}
	return d.keep(target, append([]byte(from.header), first...))
}

// findSource recognises a kustomization, a chart, or a values file beside one chart.
func (d *Directory) findSource(dir string) (source, error) {
	entries, err := fs.ReadDir(d.files, dir)
	var names, charts, values []string
	for _, entry := range entries {
		name := entry.Name()
		names = append(names, name)
		if _, err := fs.Stat(d.files, path.Join(dir, name, "Chart.yaml")); err == nil || path.Ext(name) == ".tgz" {
			charts = append(charts, name)
		}
		if valuesName.MatchString(name) {
			values = append(values, name)
		}
	}
	slices.SortStableFunc(values, func(a, b string) int { return strings.Compare(stem(a), stem(b)) }) // values.yaml before values-prod.yaml
	has := func(name string) bool { return slices.Contains(names, name) }
	settings := slices.DeleteFunc([]string{"values.yaml", "values.yml", releaseFile}, func(name string) bool {
		data, _ := d.readFile(path.Join(dir, name)) // a manifest may have such a name too
		return !has(name) || len(charts) == 0 && bytes.Contains(data, []byte("kind"))
	})

	switch {
	case has("kustomization.yaml"), has("kustomization.yml"), has("Kustomization"):
		d.warnUnlisted(dir)
		return source{command: []string{"kubectl", "kustomize", "."}, inputs: names}, nil
	case has("Chart.yaml"):
		d.warnBesideChart(dir, names)
		return d.helm(source{inputs: names}, dir, ".", values)
	case len(settings) == 0 && (len(charts) == 0 || !d.hasValues(dir, values)):
		return source{}, err
	}

	from := source{inputs: slices.Concat(charts, values, []string{releaseFile})}
	r, err := d.readRelease(dir)
	if err != nil {
		return from, err
	}
	if r.Chart != "" {
		return d.helmWithNamed(from, Chart{Dir: dir, Repository: r.Repository, Name: r.Chart, Version: r.Version}, values)
	}
	if len(charts) == 0 {
		return from, fmt.Errorf("has %s, but no chart: name it in helm.yaml, or put its archive there with `helm pull`", settings[0])
	}
	if len(charts) > 1 {
		return from, fmt.Errorf("has several charts, %s: keep one", strings.Join(charts, " and "))
	}
	return d.helm(from, dir, "./"+charts[0], values)
}

// hasValues reports whether one of the files is no manifest.
func (d *Directory) hasValues(dir string, names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		data, _ := d.readFile(path.Join(dir, name)) // whatever uses the file reports the error
		_, err := objects.Read(name, data)
		return err != nil
	})
}

func stem(name string) string { return strings.TrimSuffix(name, path.Ext(name)) }

var (
	valuesName = regexp.MustCompile(`^values(-[^.]*)?\.ya?ml$`)
	asBase     = regexp.MustCompile(`/(bases?|overlays)(/|$)`)
)

// helm completes a source with the command that renders a chart for the cluster's version.
func (d *Directory) helm(from source, dir, chart string, values []string) (source, error) {
	r, err := d.readRelease(dir)
	if err != nil {
		return from, err
	}

	command := []string{"helm", "template", "--include-crds", "--skip-tests", "--namespace=" + r.Namespace}
	if version := d.Version(); version != "" {
		command = append(command, "--kube-version="+version)
	} else {
		d.report(dir, config.Problem{Message: "is rendered for the Kubernetes version that helm assumes", Warning: true,
			Remedy: "set kubernetes.version, or give the user-data that does with --config"})
	}
	command = append(command, "--api-versions="+strings.Join(slices.Concat(d.API().Capabilities(), d.definedKinds(), r.APIVersions), ","))
	for _, file := range values {
		command = append(command, "--values="+file)
	}
	from.command, from.header = append(command, "--", r.Name, chart), objects.NamespaceLine+r.Namespace+"\n"
	return from, d.noteChart(dir, chart)
}

// run returns what a command prints in dir.
func (d *Directory) run(ctx context.Context, dir string, command []string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, renderTimeout)
	defer cancel()
	c := exec.CommandContext(ctx, command[0], command[1:]...)
	c.Dir, c.WaitDelay = filepath.Join(d.Name, filepath.FromSlash(dir)), time.Second

	out, err := c.Output()
	failed, exited := errors.AsType[*exec.ExitError](err)
	switch {
	case errors.Is(err, exec.ErrNotFound):
		return nil, fmt.Errorf("needs %s, which is not in PATH: install it, or put rendered manifests in this directory's place", command[0])
	case err != nil && ctx.Err() != nil:
		return nil, fmt.Errorf("%s did not finish within %s: run `%s` there", command[0], renderTimeout, strings.Join(command[:2], " "))
	case exited:
		return nil, fmt.Errorf("%s %s: %s", command[0], command[1], human.OneLine(strings.TrimSpace(string(failed.Stderr))))
	}
	return out, err
}

// keep saves rendered objects, which may include Secrets, in a directory that only the user can read.
func (d *Directory) keep(name string, text []byte) (err error) {
	if d.temp == "" {
		if d.temp, err = os.MkdirTemp("", "rekindle-rendered-"); err != nil {
			return err
		}
	}
	d.generated[name], d.Digests[name] = filepath.Join(d.temp, strconv.Itoa(len(d.generated))), ""
	return os.WriteFile(d.generated[name], text, 0o600)
}
