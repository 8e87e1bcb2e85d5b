//go:build kubernetes

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// hookTemplate makes a Job for each of Helm's events. They stay, so that the test can see which ones have run, and in which order.
const hookTemplate = `{{- range list "pre-install" "post-install" "pre-upgrade" "post-upgrade" "pre-delete" "post-delete" "pre-rollback" "test" }}
---
apiVersion: batch/v1
kind: Job
metadata: {name: {{ . }}, annotations: {helm.sh/hook: {{ . }}}}
spec:
  template:
    spec:
      restartPolicy: Never
      terminationGracePeriodSeconds: 0
      containers: [{name: hook, image: {{ $.Values.image | quote }}, args: [help], env: [{name: COLOUR, value: {{ $.Values.colour }}}]}]
{{- end }}
`

// TestCharts follows docs/reference/addons.md with a chart that has every kind of hook, and with a kustomization.
func TestCharts(t *testing.T) {
	const installed, upgraded = "pre-install post-install", " pre-upgrade post-upgrade"
	life(t, withOpenMetrics(t, options), []step{
		{"two nodes are Ready", bootLimit, launch(1, 1)},
		{"Prometheus could scrape the four components", time.Minute, scrape},
		{"the chart is installed", 3 * time.Minute, withChart("red", installed)},
		{"the chart is upgraded", 3 * time.Minute, withChart("green", installed+upgraded)},
		{"a Job is replaced in the next upgrade", 3 * time.Minute, withChart("blue", installed+upgraded)},
		{"the chart is removed", 3 * time.Minute, withChart("", installed+upgraded+" pre-delete post-delete")},
		{"charts are told the kinds that the cluster serves", time.Minute, servesOurKinds},
		{"Jobs run once for each text, and a filled-in caBundle stays", 5 * time.Minute, resyncsKeepStill},
	})
}

// withChart publishes the chart with a value, or without the chart if that is "". Then the given Jobs must have run, in that order.
func withChart(colour, jobs string) func(context.Context, *world) error {
	return func(ctx context.Context, w *world) error {
		if err := errors.Join(writeChart(w, colour), w.Publish(ctx)); err != nil {
			return err
		}

		want := fmt.Sprintf("settings=%s kustomized=yes", colour)
		return w.Await(ctx, want, func(ctx context.Context) error {
			value := func(name string) string {
				text, _ := w.Kubectl(ctx, "-n", "shop", "get", "configmap", name, "--ignore-not-found", "-o", "jsonpath={.data.value}") // compared below
				return name + "=" + text
			}
			ran, err := w.Kubectl(ctx, "-n", "shop", "get", "jobs", "--sort-by=.status.completionTime", "-o",
				`jsonpath={range .items[?(@.status.succeeded==1)]}{.metadata.name} {end}`)
			if got := value("settings") + " " + value("kustomized"); err != nil || got != want || strings.TrimSpace(ran) != jobs {
				return errors.Join(err, fmt.Errorf("there is %s, and these Jobs have run: %s; warnings: %q", got, ran, w.warned("")))
			}
			return nil
		})
	}
}

func writeChart(w *world, colour string) error {
	files := map[string]string{
		"30-plain/kustomization.yaml": "namespace: shop\nresources: [map.yaml]\n",
		"30-plain/map.yaml":           "{apiVersion: v1, kind: ConfigMap, metadata: {name: kustomized}, data: {value: 'yes'}}\n",
	}
	if colour != "" {
		files["20-shop/helm.yaml"] = "namespace: shop\n"
		files["20-shop/values.yaml"] = fmt.Sprintf("{colour: %s, image: %q}\n", colour, w.Agnhost())
		files["20-shop/chart/Chart.yaml"] = "{apiVersion: v2, name: shop, version: 1.0.0}\n"
		files["20-shop/chart/templates/hooks.yaml"] = hookTemplate
		files["20-shop/chart/templates/map.yaml"] = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: settings}\ndata:\n  value: {{ .Values.colour }}\n"
	}

	err := os.RemoveAll(filepath.Join(w.Assets, "addons", "20-shop"))
	for name, text := range files {
		path := filepath.Join(w.Assets, "addons", name)
		err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644))
	}
	return err
}
