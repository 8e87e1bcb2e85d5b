// Package offline checks and plans without a node: from files, on a laptop.
package offline

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/operator/directory/lint"
	"rekindle/operator/directory/repository"
	"rekindle/roles"
)

// Finding is what Check found in one role of one file.
type Finding struct {
	Role     string
	Errs     []error
	Warnings []string // the role renders, but the result may be unexpected
}

// Check validates a user-data file and then renders the given role, the file's own role, or all roles. It makes no requests:
// nodeFacts describes the node to render for. Settings that the file may leave to other layers get example values.
func Check(name string, data []byte, role string, overlay fs.FS, nodeFacts facts.Facts) (config.Problems, []Finding) {
	layers, problems := repository.Settings(name, data)
	cfg, more := config.Load(layers...)
	if problems = append(problems, more...); problems.Err() != nil {
		return problems, nil
	}
	fillExampleValues(cfg)
	for _, overlap := range node.Overlaps(cfg, nodeFacts) {
		overlap.File = name
		problems = append(problems, overlap)
	}
	names := []string{cmp.Or(role, cfg.Role)}
	var findings []Finding
	if names[0] == "" {
		var err error
		if names, err = roles.List(roles.Builtin(), overlay); err != nil {
			return problems, []Finding{{Role: "*", Errs: []error{err}}}
		}
	}
	for _, name := range names {
		if warnings, errs := render(layers, name, overlay, nodeFacts); len(errs)+len(warnings) > 0 {
			findings = append(findings, Finding{name, errs, warnings})
		}
	}
	return problems, findings
}

func render(layers []config.Layer, name string, overlay fs.FS, nodeFacts facts.Facts) (warnings []string, errs []error) {
	resolved := config.ResolveFor(name, layers...)
	if resolved.Config == nil {
		return nil, []error{resolved.Problems.Err()}
	}
	cfg := *resolved.Config
	fillExampleValues(&cfg)
	warnings, errs = renderWith(cfg, name, overlay, nodeFacts)

	// Another layer chooses the version, so only what is wrong for every minor is an error.
	for minor := config.NewestMinor; len(errs) > 0 && resolved.Config.Kubernetes.Version == "" && minor >= config.OldestMinor; minor-- {
		cfg.Kubernetes.Version = fmt.Sprintf("1.%d.0", minor)
		if others, failed := renderWith(cfg, name, overlay, nodeFacts); len(failed) == 0 {
			bound := "up to"
			if minor > config.ExampleMinor {
				bound = "with"
			}
			return append(others, fmt.Sprintf("works only %s Kubernetes 1.%d: %v", bound, minor, errs[0])), nil
		}
	}
	return warnings, errs
}

func renderWith(cfg config.Config, name string, overlay fs.FS, nodeFacts facts.Facts) (warnings []string, errs []error) {
	role, err := roles.Load(roles.Builtin(), overlay, name)
	if err != nil {
		return nil, []error{err}
	}
	cfg.Role, cfg.Kubernetes = name, plan.KubernetesFor(role, cfg.Kubernetes)
	p, err := plan.Make(plan.Input{Config: cfg, Role: role, Facts: withPrefixes(nodeFacts, &cfg)})
	if err != nil {
		return nil, Unjoin(err)
	}
	for _, mistake := range lint.Plan(&cfg, p) {
		if mistake.Warning {
			mistake.Warning = false // the caller says so
			p.Warnings = append(p.Warnings, mistake.String())
			continue
		}
		errs = append(errs, errors.New(mistake.String()))
	}
	// An offline check never has a manifest, so drop that warning.
	return slices.DeleteFunc(p.Warnings, func(text string) bool { return strings.HasPrefix(text, plan.NoManifest) }), errs
}

// Unjoin takes joined errors apart.
func Unjoin(err error) []error {
	var joined interface{ Unwrap() []error }
	if errors.As(err, &joined) {
		return joined.Unwrap()
	}
	return []error{err}
}
