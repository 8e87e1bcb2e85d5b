//go:build kubernetes

package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"rekindle/test/machine/kubernetes/cluster"
	"rekindle/test/machine/region"
)

// withOpenMetrics adds the settings of the recipe for Prometheus in docs/reference/addons.md.
func withOpenMetrics(t *testing.T, o cluster.Options) cluster.Options {
	manual, err := os.ReadFile(filepath.Join(o.Module, "../docs/reference/addons.md"))
	_, recipe, _ := strings.Cut(string(manual), "### Prometheus")
	_, recipe, _ = strings.Cut(recipe, "```yaml\n")
	recipe, _, _ = strings.Cut(recipe, "```")

	var settings struct {
		Kubernetes map[string]json.RawMessage `json:"kubernetes"`
		Etcd       json.RawMessage            `json:"etcd"`
	}
	if err = errors.Join(err, yaml.UnmarshalStrict([]byte(recipe), &settings)); err != nil {
		t.Fatal(err)
	}
	for name, value := range settings.Kubernetes {
		o.Kubernetes += fmt.Sprintf(", %s: %s", name, value)
	}
	o.Config += fmt.Sprintf("etcd: %s\n", settings.Etcd)

	var ports map[string][]string
	text, err := os.ReadFile(filepath.Join(o.Module, "../terraform/recipe_ports.json"))
	if err = errors.Join(err, json.Unmarshal(text, &ports)); err != nil {
		t.Fatal(err)
	}
	o.OpenPorts = ports["prometheus"]
	return o
}

// scrape reads the four components' metrics from a minion, with a token of the kind that the chart gives to Prometheus.
func scrape(ctx context.Context, w *world) error {
	var token string
	for _, line := range []string{
		"create serviceaccount prometheus",
		"create clusterrole prometheus --verb=get --non-resource-url=/metrics",
		"create clusterrolebinding prometheus --clusterrole=prometheus --serviceaccount=default:prometheus",
		"create token prometheus",
	} {
		var err error
		if token, err = w.Kubectl(ctx, strings.Fields(line)...); err != nil {
			return err
		}
	}

	master, minion := w.of("master")[0].PrivateIP.String(), w.of("minion")[0]
	return w.Await(ctx, "the metrics", func(ctx context.Context) error {
		return errors.Join(
			hasMetric(ctx, minion, "https://"+master+":10257", token, "node_collector_"),
			hasMetric(ctx, minion, "https://"+master+":10259", token, "scheduler_pending_pods"),
			hasMetric(ctx, minion, "http://"+master+":10249", "", "kubeproxy_sync_proxy_rules"),
			hasMetric(ctx, minion, "http://"+master+":2391", "", "etcd_server_has_leader 1"),
		)
	})
}

func hasMetric(ctx context.Context, from *region.Machine, server, token, metric string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, server+"/metrics", nil)
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(token))

	unverified := &tls.Config{InsecureSkipVerify: true} //nolint:gosec // the chart does not verify these certificates either
	response, err := (&http.Transport{DisableKeepAlives: true, DialContext: from.Net.Dial, TLSClientConfig: unverified}).RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	body, err := io.ReadAll(response.Body)
	if err == nil && !strings.Contains(string(body), "\n"+metric) {
		err = fmt.Errorf("%s answered %s without %s", server, response.Status, metric)
	}
	return err
}
