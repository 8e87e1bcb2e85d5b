package offline

import (
	"cmp"
	"io/fs"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/roles"
)

// Files holds the input of a plan that is made without a node.
type Files struct {
	Layers   []config.Layer
	Problems config.Problems // from splitting the files into layers
	Facts    facts.Facts
	Role     string // overrides the tags
	Overlay  fs.FS
	Manifest *assets.Manifest

	// LoadRole, if set, replaces reading a role with Overlay.
	LoadRole func(name string) (roles.Role, error)
}

// Plan makes the plan that the node would make.
func (f Files) Plan() (*plan.Plan, error) {
	cfg, err := f.read()
	if err != nil {
		return nil, err
	}
	in, err := f.input(*cfg)
	if err != nil {
		return nil, err
	}
	return plan.Make(in)
}

// Draft is like Plan, but fills in settings that other layers usually provide. It also returns the files' own configuration.
func (f Files) Draft() (*config.Config, *plan.Plan, error) {
	cfg, in, err := f.Input()
	if err != nil {
		return cfg, nil, err
	}
	p, err := plan.Make(in)
	return cfg, p, err
}

// Input returns the files' own configuration and the input for Draft's plan.
func (f Files) Input() (cfg *config.Config, in plan.Input, err error) {
	if cfg, err = f.read(); err != nil {
		return nil, in, err
	}
	in, err = f.InputOf(*cfg)
	return cfg, in, err
}

// InputOf is like Input for a configuration that is resolved already. It ignores Layers.
func (f Files) InputOf(cfg config.Config) (plan.Input, error) {
	fillExampleValues(&cfg)
	return f.input(cfg)
}

func (f Files) read() (*config.Config, error) {
	r := config.ResolveFor(cmp.Or(f.Role, f.Facts.Tags.Role), f.Layers...)
	return r.Config, append(f.Problems, r.Problems...).Err()
}

func (f Files) input(cfg config.Config) (in plan.Input, err error) {
	if f.Role != "" {
		f.Facts.Tags.Role = f.Role
	}
	if cfg.Store == "" {
		cfg.Store = "s3://unknown" // a laptop needs none, and no template shows it
	}
	resolved, err := node.ResolveConfig(cfg, f.Facts)
	if err != nil {
		return in, err
	}
	if f.LoadRole == nil {
		f.LoadRole = func(name string) (roles.Role, error) { return roles.Load(roles.Builtin(), f.Overlay, name) }
	}
	role, err := f.LoadRole(resolved.Role)
	if err != nil {
		return in, err
	}
	resolved.Kubernetes = plan.KubernetesFor(role, resolved.Kubernetes)
	in = plan.Input{Config: resolved, Role: role, Facts: withPrefixes(f.Facts, &resolved)}
	if f.Manifest != nil {
		in.Manifest = map[string]string{}
		for _, object := range f.Manifest.Objects {
			in.Manifest[object.Path] = object.SHA256
		}
	}
	return in, nil
}
