package admin

import (
	"strings"
	"testing"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/versions"
)

func TestUndoNamesTheVersionsThatStay(t *testing.T) {
	for name, cluster := range map[string]string{
		"a flow mapping":           "kubernetes: {version: 1.37.3}\nenv: {A: 1.10}\n",
		"CRLF, with a BOM":         "\ufeffkubernetes:\r\n  version: \"1.37.3\" # ours\r\nenv: {A: 1.10}\r\n",
		"nodes that were behind":   "---\nkubernetes:\n    version: 1.37.3\n    nodeVersion: 1.36.8\nenv:\n    A: 1.10\n",
		"an empty section of etcd": "kubernetes: {version: 1.37.3}\netcd:\nenv: {A: 1.10}\n",
		"a version with an anchor": "kubernetes: {version: &v 1.37.3}\nenv: {A: 1.10, B: *v}\n",
	} {
		u, want := Undo{Config: []byte(cluster)}, versions.Server{Kubernetes: "1.38.0", NodeVersion: "1.37.3", Etcd: "3.7.3"}
		err := u.setVersions(want)

		if refused := strings.Contains(cluster, "&v"); refused != (err != nil) {
			t.Errorf("%s: got %v, want an error: %t", name, err, refused)
		} else if !refused && (versionsIn(u.Config) != want || !strings.Contains(string(u.Config), "A: 1.10")) {
			t.Errorf("%s: got\n%s\nwant %+v, and the other values as they were", name, u.Config, want)
		}
	}
}

// The settings of the earlier version may keep the later one from starting.
func TestNodesGoBackWithTheLastStableSettings(t *testing.T) {
	p := newPast(t, "1.36.1", "1.37.2", "1.37.3")
	p.listed(1).WasStable, p.listed(2).WasStable = true, true
	p.runs.ReadableFrom, p.runs.Servers = 36, map[string]versions.Server{"i-1": {Kubernetes: "1.37.2", Seen: time.Now()}}

	u := p.undoTo("1")
	got := versionsIn(u.Config)
	if !u.NodesFirst || u.Serial != 2 || u.Target.Serial != 1 || got.Kubernetes != "1.37.2" || got.NodeVersion != "1.36.1" {
		t.Errorf("got publication %d with %+v, want 2 with nodes on 1.36.1", u.Serial, got)
	}
	if !assets.HasVersion(u.Objects, "1.36.1") || !assets.HasVersion(u.Objects, "1.37.2") {
		t.Errorf("got the files %v, want those of both versions", u.Objects)
	}
}
