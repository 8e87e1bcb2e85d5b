package ownunit

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"maps"
	"path"
	"slices"

	"rekindle/agent/host"
	"rekindle/agent/node"
	"rekindle/agent/plan"
)

const unitsDir = "/etc/systemd/system/"

// patterns match what systemd or the agent reads at the agent's start. Drop-ins in service.d apply to every service (systemd.unit(5)).
var patterns = []string{
	node.ConfigDir + "/agent.env",
	node.ConfigDir + "/*.yaml",
	unitsDir + plan.AgentUnit,
	unitsDir + plan.AgentUnit + ".d/*.conf",
	unitsDir + "service.d/*.conf",
}

// File is a file as it was read.
type File struct {
	Content []byte    `json:"content"`
	Mode    plan.Mode `json:"mode"`
}

// Files are those with which the agent starts, by path. A file that does not exist is nil.
type Files map[string]*File

// Read returns the files that are on the disk. With an error, it returns those that it could read.
func Read(machine *host.Host) (Files, error) {
	files := Files{}
	var errs []error
	for _, pattern := range patterns {
		dir := path.Dir(pattern)
		names, err := machine.List(dir)
		errs = append(errs, err)

		for _, name := range names {
			if matches, _ := path.Match(path.Base(pattern), name); matches {
				files[path.Join(dir, name)], err = readFile(machine, path.Join(dir, name))
				errs = append(errs, err)
			}
		}
	}
	return files, errors.Join(errs...)
}

func readFile(machine *host.Host, name string) (*File, error) {
	content, err := machine.Read(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	entry, err := machine.Stat(name)
	return &File{Content: content, Mode: entry.Mode}, err
}

// differing returns those of some paths that have other content in f than in others.
func (f Files) differing(others Files, of []string) []string {
	return slices.DeleteFunc(slices.Clone(of), func(name string) bool {
		one, other := f[name], others[name]
		if one == nil || other == nil {
			return one == other
		}
		return bytes.Equal(one.Content, other.Content)
	})
}

func (f Files) paths() []string { return slices.Sorted(maps.Keys(f)) }

// restore puts f on the disk.
func (f Files) restore(ctx context.Context, machine *host.Host) error {
	present, err := Read(machine)
	if err != nil {
		return err
	}

	for _, name := range f.differing(present, f.paths()) {
		if file := f[name]; file == nil {
			err = errors.Join(err, machine.Remove(name))
		} else {
			err = errors.Join(err, node.WriteDurably(ctx, machine, name, file.Content, fs.FileMode(file.Mode)))
		}
	}
	return err
}

// Changed returns the paths of the agent's start that two plans fill differently.
func Changed(was, next *plan.Plan) []string {
	before, after := sources(was), sources(next)
	all := slices.Concat(slices.Collect(maps.Keys(before)), slices.Collect(maps.Keys(after)))
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(name string) bool {
		isOwn := slices.ContainsFunc(patterns, func(pattern string) bool {
			matches, _ := path.Match(pattern, name)
			return matches
		})
		return !isOwn || before[name] == after[name]
	})
}

// source is where a plan takes a file from.
type source struct {
	planned             bool
	content, from, hash string
}

func sources(p *plan.Plan) map[string]source {
	all := map[string]source{}
	for _, f := range p.Files {
		all[f.Path] = source{planned: true, content: f.Content, from: string(f.From)}
	}
	for _, asset := range p.Assets {
		all[asset.Path] = source{planned: true, hash: asset.SHA256}
	}
	return all
}
