package directory

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"path"
	"regexp"
	"slices"

	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/yaml"

	"rekindle/internal/human"
)

const releaseFile = "helm.yaml"

// release is the content of helm.yaml.
type release struct {
	Name        string   `json:"name"`
	Namespace   string   `json:"namespace"`
	APIVersions []string `json:"apiVersions"`

	Repository string `json:"repository"`
	Chart      string `json:"chart"`
	Version    string `json:"version"`
}

// Chart is one that a helm.yaml names, for `rekindle mirror` to download.
type Chart struct {
	Dir                       string // the add-on's, with slashes
	Repository, Name, Version string // as in a dependency of Chart.yaml
	Missing                   bool   // its archive is not in Dir
}

// Path returns the path of the chart's archive, as `helm pull` names it.
func (c Chart) Path() string { return path.Join(c.Dir, c.Name+"-"+c.Version+".tgz") }

var (
	viaJSON      = regexp.MustCompile(`error (unmarshaling JSON|converting YAML to JSON): |while decoding JSON: |json: `)
	orderPrefix  = regexp.MustCompile(`^[0-9]+[-_]`)
	chartName    = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)
	chartVersion = regexp.MustCompile(`^v?[0-9]+\.[0-9]+\.[0-9]+([-+][0-9A-Za-z.+-]+)?$`)
)

// readRelease returns a directory's helm.yaml with its defaults. The file may be absent.
func (d *Directory) readRelease(dir string) (release, error) {
	r := release{Name: orderPrefix.ReplaceAllString(path.Base(dir), ""), Namespace: "default"}
	data, err := d.readFile(path.Join(dir, releaseFile))
	if err == nil {
		err = yaml.UnmarshalStrict(data, &r)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return r, fmt.Errorf("%s: %s; its keys are name, namespace, apiVersions, repository, chart and version",
			releaseFile, viaJSON.ReplaceAllString(err.Error(), ""))
	}

	if err := r.check(); err != nil {
		return r, fmt.Errorf("%s: %w", releaseFile, err)
	}
	return r, nil
}

func (r release) check() error {
	at, err := url.Parse(r.Repository)
	isURL := err == nil && at.Host != "" && slices.Contains([]string{"https", "oci"}, at.Scheme)
	switch {
	case len(validation.IsDNS1123Label(r.Namespace)) > 0:
		return fmt.Errorf("namespace %q: write lower-case letters, digits and dashes", r.Namespace)
	case r.Repository+r.Chart+r.Version == "":
		return nil
	case isURL && at.User != nil:
		return errors.New("repository has a login, which mirror.lock would repeat: use `docker login`, or `helm pull`")
	case !isURL:
		return fmt.Errorf("repository %q: write a URL that begins with https:// or oci://", r.Repository)
	case !chartName.MatchString(r.Chart):
		return fmt.Errorf("chart %q: write its name alone, such as karpenter", r.Chart)
	case !chartVersion.MatchString(r.Version):
		return fmt.Errorf("version %q: write one version of the chart, such as 1.15.0", r.Version)
	}
	return nil
}

// helmWithNamed is like helm, for the chart that helm.yaml names. Archives of other versions may lie beside it.
func (d *Directory) helmWithNamed(from source, c Chart, values []string) (source, error) {
	_, err := fs.Stat(d.files, c.Path())
	c.Missing = err != nil
	d.Charts = append(d.Charts, c)
	if c.Missing {
		return from, fmt.Errorf("lacks %s: run `%s`", path.Base(c.Path()), human.Command("mirror", d.Name))
	}
	return d.helm(from, c.Dir, "./"+path.Base(c.Path()), values)
}
