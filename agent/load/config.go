package load

import (
	"maps"
	"path"
	"slices"
	"strings"

	"rekindle/agent/apply"
	"rekindle/agent/config"
	"rekindle/agent/node"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
)

// layerExtension marks the files in node.ConfigDir that are settings.
const layerExtension = ".yaml"

// imageLayers reads /etc/rekindle/*.yaml in name order, as the image has them. The agent needs these layers to read a correction, so no
// publication can change them.
func (l *Loader) imageLayers() (layers []config.Layer, err error) {
	files, published, err := apply.ImageFiles(l.Host, node.ConfigDir)
	for _, name := range published {
		if path.Ext(name) == layerExtension {
			l.Recorder.Warn(reasons.ConfigWarning, "publish it under another path, and put settings into cluster.yaml",
				"the agent ignores a published file among its own settings: "+name)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(files)) {
		if path.Ext(name) != layerExtension {
			continue
		}
		data, err := l.Host.Read(files[name])
		if err != nil {
			return nil, reasons.Fail(reasons.ConfigInvalid, "make the file readable by root", err)
		}
		layers = append(layers, config.Layer{Name: name, Data: data, OfImage: true})
	}
	return layers, err
}

// resolve merges layers over the defaults. On error it still returns the readable part.
func (l *Loader) resolve(layers ...config.Layer) (*config.Config, error) {
	return l.resolveFor("", layers...)
}

// resolveFor is like resolve, with the sections for the role that the tags name.
func (l *Loader) resolveFor(role string, layers ...config.Layer) (*config.Config, error) {
	result := config.ResolveFor(role, layers...)
	result.Readable.LearnSecrets()
	if err := l.reportProblems(result.Problems); err != nil {
		return result.Readable, err
	}
	sources := []status.Source{{Layer: "defaults", From: "rekindle " + l.Version}}
	for _, name := range result.Sources {
		sources = append(sources, status.Source{Layer: layerKind(name), From: name})
	}
	l.Recorder.SetSources(sources...)
	return result.Config, nil
}

func layerKind(name string) string {
	switch {
	case strings.HasPrefix(name, node.ConfigDir+"/"):
		return "ami"
	case name == upPath:
		return "up"
	case strings.HasSuffix(name, "/"+node.ClusterFile):
		return "store"
	default:
		return "user-data"
	}
}

// reportProblems records the warnings in the status and returns the errors as one.
func (l *Loader) reportProblems(problems config.Problems) error {
	for _, warning := range problems.Warnings() {
		remedy := warning.Remedy
		warning.Remedy, warning.Warning = "", false // the status shows both separately
		l.Recorder.Warn(reasons.ConfigWarning, remedy, warning.String())
	}
	if err := problems.Err(); err != nil {
		return reasons.Fail(reasons.ConfigInvalid, "run `rekindle check` on it, correct it, and launch again", err)
	}
	return nil
}
