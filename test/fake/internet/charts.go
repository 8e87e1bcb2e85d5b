package internet

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/url"
	"strings"

	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// indexEntry is the part of index.yaml for one chart. (https://helm.sh/docs/topics/chart_repository/#the-index-file)
const indexEntry = `apiVersion: v1
entries:
  %[1]s:
  - name: %[1]s
    version: %[2]s
    created: "2026-11-20T12:00:00.000000000Z"
    digest: %[3]x
    urls:
    - %[1]s-%[2]s.tgz
`

// PublishChart serves a chart's archive, as `helm push` or `helm repo index` would. An https:// repository then has only this chart.
// The host of an oci:// repository must be a Registry.
func (i *Internet) PublishChart(ctx context.Context, repository, name, version string, archive []byte) error {
	at, err := url.Parse(repository)
	if err != nil {
		return err
	}
	if at.Scheme == "https" {
		i.files(at.Host).Put(at.Path+"/index.yaml", fmt.Appendf(nil, indexEntry, name, version, sha256.Sum256(archive)))
		i.files(at.Host).Put(at.Path+"/"+name+"-"+version+".tgz", archive)
		return nil
	}

	chart, err := mutate.AppendLayers(empty.Image, static.NewLayer(archive, "application/vnd.cncf.helm.chart.content.v1.tar+gzip"))
	if err != nil {
		return err
	}
	chart = mutate.ConfigMediaType(mutate.MediaType(chart, types.OCIManifestSchema1), "application/vnd.cncf.helm.config.v1+json")
	return i.Push(ctx, at.Host+at.Path+"/"+name+":"+strings.ReplaceAll(version, "+", "_"), chart, nil)
}
