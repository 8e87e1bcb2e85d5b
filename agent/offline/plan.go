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
	asked, err := o.read()
	if err != nil {
		return nil, err
	}
	in, err := o.input(*asked)
	if err != nil {
		return nil, err
	}
	return plan.Make(in)
}

// Draft is like Plan, but fills in settings that other layers usually provide. It also returns the files' own configuration.
func (o Offline) Draft() (*config.Config, *plan.Plan, error) {
	asked, in, err := o.Input()
	if err != nil {
		return asked, nil, err
	}
	want, err := plan.Make(in)
	return asked, want, err
}

// Input returns the files' own configuration and the input for Draft's plan.
func (o Offline) Input() (asked *config.Config, in plan.Input, err error) {
	if asked, err = o.read(); err != nil {
		return nil, in, err
	}
	whole := *asked
	complete(&whole)
	in, err = o.input(whole)
	return asked, in, err
}

func (o Offline) read() (*config.Config, error) {
	asked, problems := config.Load(o.Layers...)
	return asked, append(o.Problems, problems...).Err()
}

func (o Offline) input(asked config.Config) (in plan.Input, err error) {
	if o.Role != "" {
		o.Facts.Tags.Role = o.Role
	}
	if asked.Store == "" {
		asked.Store = "s3://unknown" // a laptop needs none, and no template shows it
	}
	complete, err := node.ResolveConfig(asked, o.Facts)
	if err != nil {
		return in, err
	}
	role, err := roles.Load(roles.Builtin(), o.Overlay, complete.Role)
	if err != nil {
		return in, err
	}
	in = plan.Input{Config: complete, Role: role, Facts: o.Facts}
	if o.Manifest != nil {
		in.Manifest = map[string]string{}
		for _, object := range o.Manifest.Objects {
			in.Manifest[object.Path] = object.SHA256
		}
	}
	return in, nil
}
