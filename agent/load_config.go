package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/agent/host"
	"rekindle/agent/node"
	"rekindle/agent/status"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/internal/sleep"
)

// layerExtension marks the files in node.ConfigDir that are settings.
const layerExtension = ".yaml"

// imageLayers reads /etc/rekindle/*.yaml in name order, as the image has them. The agent needs these layers to read a correction, so no
// publication can change them.
func (a *Agent) imageLayers() (layers []config.Layer, err error) {
	files, published, err := apply.ImageFiles(a.Host, node.ConfigDir)
	for _, name := range published {
		if path.Ext(name) == layerExtension {
			a.Recorder.Warn(reasons.ConfigWarning, "publish it under another path, and put settings into cluster.yaml",
				"the agent ignores a published file among its own settings: "+name)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(files)) {
		if path.Ext(name) != layerExtension {
			continue
		}
		data, err := a.Host.Read(files[name])
		if err != nil {
			return nil, reasons.Fail(reasons.ConfigInvalid, "make the file readable by root", err)
		}
		layers = append(layers, config.Layer{Name: name, Data: data})
	}
	return layers, err
}

// upPollInterval is how often the agent checks whether a script has called `rekindle up`.
const upPollInterval = 500 * time.Millisecond

// userData returns the layers from user-data, followed by those from `rekindle up`. A user-data script may run after the agent starts,
// so userData waits for it to call `rekindle up`. On error it still returns the readable layers.
func (a *Agent) userData(ctx context.Context, metadata *facts.Metadata, timeout time.Duration) (layers []config.Layer, err error) {
	ctx, span := progress.Step(ctx, "imds: user-data")
	defer func() { span.Done(err) }()
	data, err := metadata.UserData(ctx)
	if err != nil {
		return nil, err
	}
	layers, kind, problems := config.UserData(data)
	if err := a.reportProblems(problems); err != nil {
		return layers, err
	}
	up, err := a.upLayers(ctx, kind == config.KindScript, timeout)
	return append(layers, up...), err
}

// upLayers returns the layers from `rekindle up`. If a script is expected to call it, upLayers waits for that.
func (a *Agent) upLayers(ctx context.Context, expected bool, timeout time.Duration) ([]config.Layer, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for first := true; ; first = false {
		data, err := a.Host.Read(UpPath)
		if err == nil {
			layers, _, problems := config.Read(UpPath, data)
			return layers, a.reportProblems(problems)
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		if !expected {
			return nil, nil
		}
		if first {
			defer progress.Waiting(ctx, "user-data: rekindle up", "the script in user-data to hand a configuration over")()
		}
		if sleep.For(ctx, upPollInterval) != nil {
			return nil, reasons.Fail(reasons.ConfigInvalid,
				"call `rekindle up` in the script, or read its output: /var/log/cloud-init-output.log",
				fmt.Errorf("user-data is a script, and it has not called `rekindle up` within %s", timeout))
		}
	}
}

// resolve merges layers over the defaults. On error it still returns the readable part.
func (a *Agent) resolve(layers ...config.Layer) (*config.Config, error) {
	return a.resolveFor("", layers...)
}

// resolveFor is like resolve, with the sections for the role that the tags name.
func (a *Agent) resolveFor(role string, layers ...config.Layer) (*config.Config, error) {
	result := config.ResolveFor(role, layers...)
	if err := a.reportProblems(result.Problems); err != nil {
		return result.Readable, err
	}
	sources := []status.Source{{Layer: "defaults", From: "rekindle " + a.Version}}
	for _, name := range result.Sources {
		sources = append(sources, status.Source{Layer: layerKind(name), From: name})
	}
	a.Recorder.SetSources(sources...)
	return result.Config, nil
}

func layerKind(name string) string {
	switch {
	case strings.HasPrefix(name, node.ConfigDir+"/"):
		return "ami"
	case name == UpPath:
		return "up"
	case strings.HasSuffix(name, "/"+node.ClusterFile):
		return "store"
	default:
		return "user-data"
	}
}

// reportProblems records the warnings in the status and returns the errors as one.
func (a *Agent) reportProblems(problems config.Problems) error {
	for _, warning := range problems.Warnings() {
		remedy := warning.Remedy
		warning.Remedy, warning.Warning = "", false // the status shows both separately
		a.Recorder.Warn(reasons.ConfigWarning, remedy, warning.String())
	}
	if err := problems.Err(); err != nil {
		return reasons.Fail(reasons.ConfigInvalid, "run `rekindle check` on it, correct it, and launch again", err)
	}
	return nil
}

// HandOver saves a configuration for the agent of the node at root. It implements `rekindle up`.
func HandOver(ctx context.Context, root string, data []byte) error {
	return node.WriteDurably(ctx, host.New(root), UpPath, data, 0o600)
}
