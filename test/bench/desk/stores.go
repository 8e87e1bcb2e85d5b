package main

import (
	"bufio"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"rekindle/test/bench"
)

// indexEntry is one version of a chart, with the fields that Helm writes.
const indexEntry = `  - annotations:
      category: Infrastructure
      licenses: Apache-2.0
    apiVersion: v2
    appVersion: 7.%[1]d.0
    created: "2026-03-14T07:00:00.123456789Z"
    dependencies:
    - name: common
      repository: oci://registry.example/charts
      version: 2.x.x
    description: A chart of a kind that many clusters run, with a description of about the usual length.
    digest: DIGEST
    home: https://charts.example
    keywords:
    - database
    - cache
    maintainers:
    - name: The authors
      url: https://charts.example/authors
    name: NAME
    urls:
    - NAME-1.0.%[1]d.tgz
    version: 1.0.%[1]d
`

// charts looks four charts up in one index of 30 MiB.
func (d desk) charts(ctx context.Context) error {
	const archive, charts = "an archive", 100
	index := []string{"apiVersion: v1\nentries:\n"}
	for i := range charts {
		entry := strings.NewReplacer("NAME", fmt.Sprint("chart", i), "DIGEST", fmt.Sprintf("%x", sha256.Sum256([]byte(archive)))).Replace(indexEntry)
		index = append(index, fmt.Sprintf("  chart%d:\n", i), repeat(30<<20/charts/len(entry)/d.divisor, entry))
	}
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, cmp.Or(map[string]string{"/index.yaml": strings.Join(index, "")}[r.URL.Path], archive))
	}))
	defer server.Close()

	files := map[string]string{
		"charts/cluster.yaml": settings,
		"ca.pem":              string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})),
	}
	for i := range 4 {
		files[fmt.Sprintf("charts/addons/c%d/helm.yaml", i)] = fmt.Sprintf("{repository: %q, chart: chart%d, version: 1.0.1}", server.URL, i*30)
	}
	return cmp.Or(d.write(files), d.measure(ctx, "mirror_4_charts", 0, "mirror charts --dry-run --ca-file ca.pem"))
}

// prune reads a store with 3,000 publications of 526 files. They are copies of a real one, with earlier times.
func (d desk) prune(ctx context.Context) error {
	files := map[string]string{"prune/cluster.yaml": settings}
	for i := range 525 {
		files[fmt.Sprint("prune/data/", i)] = fmt.Sprintln(i)
	}
	store := "dir://" + filepath.Join(d.dir, "store")
	if err := cmp.Or(d.write(files), d.measure(ctx, "", 0, "publish prune "+store)); err != nil {
		return err
	}
	manifest, err := os.ReadFile(filepath.Join(d.dir, "store", "manifest.json"))
	if err != nil {
		return err
	}

	_, rest, _ := strings.Cut(string(manifest), "/time=")
	published, _, _ := strings.Cut(rest, "/")
	for i := range 3000 / d.divisor {
		text := strings.Replace(string(manifest), published, time.Now().Add(-time.Duration(i+1)*time.Hour).UTC().Format("20060102T150405Z"), 1)
		if err := d.write(map[string]string{fmt.Sprintf("store/objects/%x.json", sha256.Sum256([]byte(text))): text}); err != nil {
			return err
		}
	}
	return d.measure(ctx, "prune_3000_publications", 0, "prune --dry-run "+store)
}

// outage times the first message and the end of commands whose store answers 503.
func (d desk) outage(ctx context.Context) error {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }))
	defer server.Close()
	if err := d.write(map[string]string{"outage/cluster.yaml": settings}); err != nil {
		return err
	}

	var commands errgroup.Group
	for name, line := range map[string]string{"diff": "diff outage", "publish": "publish outage", "prune": "prune", "undo": "rollout undo"} {
		commands.Go(func() error {
			cmd := d.command(ctx, line+" s3://bucket/prod --path-style --endpoint "+server.URL)
			said, err := cmd.StderrPipe()
			start := time.Now()
			if err := cmp.Or(err, cmd.Start()); err != nil {
				return err
			}

			var told time.Duration
			for lines := bufio.NewScanner(said); lines.Scan(); {
				if told == 0 && strings.Contains(lines.Text(), "503") {
					told = time.Since(start)
				}
			}
			if cmd.Wait() == nil || told == 0 {
				return fmt.Errorf("%s has not failed with the store's answer", name)
			}
			bench.Print(name+"_outage_message", told.Seconds(), "s")
			bench.Print(name+"_outage_end", time.Since(start).Seconds(), "s")
			return nil
		})
	}
	return commands.Wait()
}
