package directory

import (
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"rekindle/agent/config"
	"rekindle/agent/controlplane/addons/objects"
)

// chartFiles are read by Helm, by Artifact Hub, or for the release.
var chartFiles = []string{"Chart.yaml", "requirements.yaml", "values.schema.json", "artifacthub-repo.yml", releaseFile}

// warnBesideChart names the files beside a Chart.yaml that look like settings or manifests, and have no effect.
func (d *Directory) warnBesideChart(dir string, names []string) {
	for _, name := range names {
		if objects.IsManifest(strings.ToLower(name)) && !slices.Contains(chartFiles, name) && !valuesName.MatchString(name) {
			d.report(path.Join(dir, name), config.Problem{Message: "is ignored, unless a template of the chart reads it", Warning: true,
				Remedy: "name values values-NAME.yaml and the release helm.yaml; put manifests into another directory"})
		}
	}
}

// warnUnlisted names the manifests below a kustomization whose name is in no kustomization there.
func (d *Directory) warnUnlisted(dir string) {
	var lists strings.Builder
	var manifests []string
	_ = fs.WalkDir(d.files, dir, func(name string, entry fs.DirEntry, err error) error { // kubectl reports what it cannot read
		switch {
		case err != nil || entry.IsDir():
		case strings.EqualFold(stem(entry.Name()), "kustomization"):
			data, _ := d.readFile(name)
			lists.Write(append(comment.ReplaceAll(data, nil), '\n'))
		case objects.IsManifest(name):
			manifests = append(manifests, name)
		}
		return nil
	})

	listed := map[string]bool{}
	for _, word := range fileName.FindAllString(lists.String(), -1) {
		listed[word] = true
	}
	for _, name := range manifests {
		if !listed[path.Base(name)] {
			d.report(name, config.Problem{Message: "is not applied, because no kustomization lists it", Remedy: "list it, or delete it", Warning: true})
		}
	}
}

var (
	comment  = regexp.MustCompile(`(?m)(^| )#.*`)
	fileName = regexp.MustCompile(`[^\s/=,"'\[\]{}]+`)
)
