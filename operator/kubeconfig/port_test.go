package kubeconfig

import (
	"testing"

	"rekindle/agent/config"
	"rekindle/agent/store"
)

func TestPortIsThePublishedOne(t *testing.T) {
	for text, want := range map[string]string{"cluster: a": "6443", "kubernetes: {apiServer: {extraArgs: {secure-port: 443}}}": "443"} {
		records := store.NewDir(t.TempDir())
		if _, err := records.Put(t.Context(), "cluster.yaml", []byte(text), ""); err != nil {
			t.Fatal(err)
		}
		if got := Port(t.Context(), records, config.Default()); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}
