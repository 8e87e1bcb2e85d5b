package mirror

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"go.yaml.in/yaml/v4"
	"oras.land/oras-go/v2/content"
	"oras.land/oras-go/v2/registry"

	"rekindle/agent/assets"
	served "rekindle/agent/images/catalog"
	"rekindle/operator/directory"
)

// chartLayer is the media type of a chart's archive in a registry. (https://helm.sh/docs/topics/registries/)
const chartLayer = "application/vnd.cncf.helm.chart.content.v1.tar+gzip"

// maxIndex limits a chart repository's index.yaml, in bytes. The largest public ones have 30 MB.
const maxIndex = 64 << 20

func chartItems(charts []directory.Chart) (all []*item) {
	for _, c := range charts {
		from := strings.TrimRight(c.Repository, "/") + "/" + c.Name + ":" + c.Version
		all = append(all, &item{Item: Item{Path: c.Path(), From: from}, chart: &c})
	}
	return all
}

// lookUpChart finds a chart's archive. A version that the lock file has must keep its digest.
func (m *Mirror) lookUpChart(ctx context.Context, i *item) (err error) {
	known := m.lock.find(i.Path)
	pinned := known != nil && known.From == i.From && !m.Update
	if pinned && m.present(known) {
		i.Digest, i.Size, i.SHA256, i.Here = known.Digest, known.Size, known.SHA256, true
		return nil
	}

	find := m.upstream.chartInIndex
	if strings.HasPrefix(i.chart.Repository, "oci://") {
		find = m.upstream.chartInRegistry
	}
	if i.archive, err = find(ctx, *i.chart, pinned); err != nil {
		return err
	}
	i.Digest, i.Size, i.SHA256 = "sha256:"+i.archive.sum, i.archive.size, i.archive.sum
	if pinned && known.Digest != i.Digest {
		return fmt.Errorf("the repository has %s, but %s has %s: if its authors have replaced it, give --update", i.Digest, assets.MirrorLock, known.Digest)
	}

	i.Here = m.present(&i.Item)
	if _, err := os.Lstat(filepath.Join(m.Dir, filepath.FromSlash(i.Path))); err == nil && !i.Here && known == nil {
		return errors.New("is not the repository's archive: delete it, or remove repository, chart and version from helm.yaml")
	}
	return nil
}

// chartInRegistry returns the archive of a chart in an OCI registry. A mirror may answer if the digest is pinned.
func (u *upstream) chartInRegistry(ctx context.Context, c directory.Chart, pinned bool) (download, error) {
	repository := strings.TrimRight(strings.TrimPrefix(c.Repository, "oci://"), "/")
	ref, err := registry.ParseReference(repository + "/" + c.Name + ":" + strings.ReplaceAll(c.Version, "+", "_"))
	if err != nil {
		return download{}, err
	}
	mirrored := u.repository(ref, u.mirrors[ref.Host()])
	authority := mirrored
	if !u.trust && !pinned {
		authority = u.repository(ref, nil)
	}

	root, err := authority.Resolve(ctx, ref.Reference)
	if err != nil {
		return download{}, u.checksumError(ref.Host(), err)
	}
	if root.Size > served.MaxManifest {
		return download{}, fmt.Errorf("its manifest has %d bytes, more than %d", root.Size, served.MaxManifest)
	}
	data, err := content.FetchAll(ctx, mirrored.Manifests(), root)
	if err != nil {
		return download{}, err
	}

	var manifest ocispec.Manifest
	if err := json.Unmarshal(data, &manifest); err != nil {
		return download{}, fmt.Errorf("its manifest: %w", err)
	}
	layers := slices.DeleteFunc(manifest.Layers, func(l ocispec.Descriptor) bool {
		sum, _ := strings.CutPrefix(string(l.Digest), "sha256:")
		return l.MediaType != chartLayer || !assets.IsDigest(sum)
	})
	if len(layers) != 1 {
		return download{}, fmt.Errorf("%s is not a Helm chart", ref)
	}
	return (&image{repo: mirrored, parts: layers}).downloads()[0], nil
}

// chartInIndex is like chartInRegistry, for a repository with an index.yaml.
func (u *upstream) chartInIndex(ctx context.Context, c directory.Chart, pinned bool) (download, error) {
	at, err := url.Parse(strings.TrimRight(c.Repository, "/") + "/index.yaml")
	if err != nil {
		return download{}, err
	}
	entries, err := u.index(ctx, at, pinned)
	if err != nil {
		return download{}, u.checksumError(at.Host, err)
	}

	n := slices.IndexFunc(entries[c.Name], func(e indexEntry) bool {
		return strings.TrimPrefix(e.Version, "v") == strings.TrimPrefix(c.Version, "v")
	})
	if n < 0 {
		return download{}, fmt.Errorf("%s has no version %s of the chart %s: correct helm.yaml", at, c.Version, c.Name)
	}
	entry := entries[c.Name][n]
	sum := strings.TrimPrefix(entry.Digest, "sha256:")
	if !assets.IsDigest(sum) || len(entry.URLs) == 0 {
		return download{}, fmt.Errorf("%s lacks the chart's digest or URL: get it with `helm pull`", at)
	}

	address, err := at.Parse(entry.URLs[0])
	if err != nil {
		return download{}, fmt.Errorf("%s: %w", at, err)
	}
	size, err := u.size(ctx, address.String())
	return download{sum: sum, size: size, url: address.String(), do: u.client.Do}, err
}

// indexEntry is one version of a chart. (https://helm.sh/docs/topics/chart_repository/#the-index-file)
type indexEntry struct {
	Version string   `yaml:"version"`
	Digest  string   `yaml:"digest"`
	URLs    []string `yaml:"urls"`
}

// index is like readIndex, but reads each index only once, and one at a time: parsing a large one takes half a gigabyte.
func (u *upstream) index(ctx context.Context, at *url.URL, pinned bool) (map[string][]indexEntry, error) {
	u.indexTurn.Lock()
	defer u.indexTurn.Unlock()

	key := fmt.Sprint(at, pinned && u.mirrors[at.Host] != nil) // only a pinned chart may come from a mirror's index
	if u.indexes[key] == nil {
		u.indexes[key] = sync.OnceValues(func() (map[string][]indexEntry, error) { return u.readIndex(ctx, at, pinned) })
	}
	return u.indexes[key]()
}

// readIndex returns a repository's charts, by name.
func (u *upstream) readIndex(ctx context.Context, at *url.URL, pinned bool) (map[string][]indexEntry, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, at.String(), nil)
	if err != nil {
		return nil, err
	}
	client := u.checksumClient(at.Host)
	if pinned {
		client = u.client
	}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if err := statusError(response); err != nil {
		return nil, err
	}

	data, err := io.ReadAll(io.LimitReader(response.Body, maxIndex+1))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", at, err)
	}
	if len(data) > maxIndex {
		return nil, fmt.Errorf("%s is larger than %d MiB: get the chart with `helm pull`", at, maxIndex>>20)
	}
	var index struct {
		Entries map[string][]indexEntry `yaml:"entries"`
	}
	if err := yaml.Unmarshal(data, &index); err != nil {
		return nil, fmt.Errorf("%s is not the index of a chart repository: %w", at, err)
	}
	return index.Entries, nil
}
