package directory

import (
	"io/fs"
	"path"
	"strings"

	"sigs.k8s.io/yaml"

	"rekindle/agent/assets"
	"rekindle/agent/controlplane/addons"
)

// ChartsDir has an empty file ADDON/NAME-VERSION for each chart. So a publication's manifest names its charts, also to a viewer who may not
// read the add-ons.
const ChartsDir = ".charts/"

// noteChart adds that file for the add-on in dir. chart is an archive or a directory there.
func (d *Directory) noteChart(dir, chart string) error {
	var own struct{ Name, Version string }
	name := strings.TrimSuffix(path.Base(chart), ".tgz")
	if data, err := d.readFile(path.Join(dir, chart, "Chart.yaml")); err == nil && yaml.Unmarshal(data, &own) == nil {
		name = own.Name + "-" + own.Version
	}
	if !chartName.MatchString(strings.ReplaceAll(name, "+", "")) { // helm reports a bad chart
		return nil
	}
	return d.keep(ChartsDir+path.Join(dir, name), nil)
}

// keepChartNotes keeps those files in a directory that `rekindle rollout export` has written. Its add-ons are rendered already.
func (d *Directory) keepChartNotes() error {
	return fs.WalkDir(d.files, path.Clean(ChartsDir), func(name string, entry fs.DirEntry, _ error) error { // most directories have none
		addon := strings.TrimPrefix(path.Dir(name), ChartsDir)
		rendered := path.Join(addon, addons.Rendered)
		if entry == nil || entry.IsDir() || !d.Has(rendered) || d.generated[rendered] != "" {
			return nil
		}
		return d.keep(name, nil)
	})
}

// PublishedChart is a chart that a publication was rendered from.
type PublishedChart struct {
	Addon string `json:"addon"` // the add-on's directory
	Chart string `json:"chart"` // the chart's name and version, such as `cilium-1.18.2`
}

// ChartsOf returns a publication's charts.
func ChartsOf(objects []assets.Object) (all []PublishedChart) {
	for _, o := range objects {
		if rest, ok := strings.CutPrefix(o.Path, ChartsDir); ok {
			all = append(all, PublishedChart{Addon: path.Dir(rest), Chart: path.Base(rest)})
		}
	}
	return all
}
