package offline

import (
	"io/fs"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/roles"
)

// Offline is a plan's input on a laptop: files instead of a node.
type Offline struct {
	Layers   []config.Layer
	Problems config.Problems // from splitting the files into layers
	Facts    facts.Facts
	Role     string // overrides the tags
	Overlay  fs.FS
	Manifest *assets.Manifest
}

// Plan makes the plan that the node would make.
func (o Offline) Plan() (*plan.Plan, error) {
	cfg, err := o.read()
	if err != nil {
		return nil, err
	}
	in, err := o.input(*cfg)
	if err != nil {
		return nil, err
	}
	return plan.Make(in)
}

// Draft is like Plan, but fills in settings that other layers usually provide. It also returns the files' own configuration.
func (o Offline) Draft() (*config.Config, *plan.Plan, error) {
	cfg, in, err := o.Input()
	if err != nil {
		return cfg, nil, err
	}
	p, err := plan.Make(in)
	return cfg, p, err
}

// Input returns the files' own configuration and the input for Draft's plan.
func (o Offline) Input() (cfg *config.Config, in plan.Input, err error) {
	if cfg, err = o.read(); err != nil {
		return nil, in, err
	}
	filled := *cfg
	fillExampleValues(&filled)
	in, err = o.input(filled)
	return cfg, in, err
}

func (o Offline) read() (*config.Config, error) {
	cfg, problems := config.Load(o.Layers...)
	return cfg, append(o.Problems, problems...).Err()
}

func (o Offline) input(cfg config.Config) (in plan.Input, err error) {
	if o.Role != "" {
		o.Facts.Tags.Role = o.Role
	}
	if cfg.Store == "" {
		cfg.Store = "s3://unknown" // a laptop needs none, and no template shows it
	}
	resolved, err := node.ResolveConfig(cfg, o.Facts)
	if err != nil {
		return in, err
	}
	role, err := roles.Load(roles.Builtin(), o.Overlay, resolved.Role)
	if err != nil {
		return in, err
	}
	in = plan.Input{Config: resolved, Role: role, Facts: o.Facts}
	if o.Manifest != nil {
		in.Manifest = map[string]string{}
		for _, object := range o.Manifest.Objects {
			in.Manifest[object.Path] = object.SHA256
		}
	}
	return in, nil
}
