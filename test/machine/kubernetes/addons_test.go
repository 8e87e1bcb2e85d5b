//go:build kubernetes

package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"rekindle/agent/status/reasons"
)

// follow publishes an add-on template, breaks it, then removes it. The cluster follows each change, and a master reports the mistake.
func follow(ctx context.Context, w *world) error {
	const (
		name  = "addons/50-team.yaml.tmpl"
		head  = "apiVersion: v1\nkind: ConfigMap\n"
		team  = head + "metadata: {name: team, namespace: default}\ndata: {cluster: '{{ .Cluster }}'}\n"
		wrong = team + "---\n" + head + "metadata: {name: No_Name, namespace: default}\n"
	)
	file := filepath.Join(w.Assets, name)
	for _, s := range []struct {
		what, text string
		done       func(configMaps string, warned []string) bool
	}{
		{"a template", team, func(has string, _ []string) bool { return strings.Contains(has, "team=demo ") }},
		{"a mistake", wrong, func(has string, warned []string) bool {
			return strings.Contains(has, "team=") && len(warned) == 1 && strings.HasPrefix(warned[0], name+":6: ConfigMap default/No_Name: ")
		}},
		{"nothing", "", func(has string, warned []string) bool { return !strings.Contains(has, "team=") && len(warned) == 0 }},
	} {
		err := os.WriteFile(file, []byte(s.text), 0o644)
		if s.text == "" {
			err = os.Remove(file)
		}
		if err == nil {
			err = w.Publish(ctx)
		}
		if err != nil {
			return err
		}
		err = w.Await(ctx, s.what, func(ctx context.Context) error {
			has, err := w.Kubectl(ctx, "get", "configmaps", "-o", `jsonpath={range .items[*]}{.metadata.name}={.data.cluster} {end}`)
			if warned := w.warned(reasons.AddonFailed); err == nil && !s.done(has, warned) {
				err = fmt.Errorf("there is %q, warnings %q", has, warned)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// warned returns the nodes' warnings with the given reason, or all warnings if reason is empty.
func (w *world) warned(reason reasons.Reason) (all []string) {
	for _, m := range w.Machines() {
		s, err := m.Status()
		if err != nil {
			continue // still booting
		}
		for _, warning := range s.Warnings {
			if reason == "" || warning.Reason == reason {
				all = append(all, warning.Message)
			}
		}
	}
	return all
}
