package node

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"rekindle/agent/kube"
)

// The agent starts watching its Node before the first apply, so it must reconnect if the apply configures a different API server.
func TestWhenTheServerChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		root := t.TempDir()
		write := func(text string) {
			path := filepath.Join(root, kube.NodeConfig)
			if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		write("old")
		b := New(root, "test", nil, nil, false)
		ctx, stop := context.WithCancel(t.Context())
		go b.whenChanged(ctx, kube.NodeConfig, []byte("old"), stop)
		b.Applied.Set(nil, nil)
		synctest.Wait()
		if ctx.Err() != nil {
			t.Fatal("reconnected although nothing changed")
		}
		write("new")
		b.Applied.Set(nil, nil)
		synctest.Wait()
		if ctx.Err() == nil {
			t.Error("still connected to the old server")
		}
	})
}
