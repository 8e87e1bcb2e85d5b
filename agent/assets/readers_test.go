package assets

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// taggingTarget keeps the readers of its objects, as S3 keeps their tags.
type taggingTarget struct {
	Target
	refuses bool

	mu         sync.Mutex
	restricted map[string]bool
}

func (g *taggingTarget) Restrict(_ context.Context, key string, mastersOnly bool) error {
	if g.refuses {
		return store.ErrNoTags
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.restricted[key] = mastersOnly
	return nil
}

func TestOnlyMastersReadAddons(t *testing.T) {
	dir, err := ParseTarget("dir://"+t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	target := &taggingTarget{Target: dir, restricted: map[string]bool{}}
	publish := func(files map[string]string) Result {
		t.Helper()
		root := t.TempDir()
		for name, content := range files {
			path := filepath.Join(root, name)
			if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		result, err := Publish(t.Context(), PublishOptions{Dir: root, Target: target})
		if err != nil {
			t.Fatal(err)
		}
		return result
	}
	restricted := func(step string, want map[string]bool) {
		t.Helper()
		for content, want := range want {
			if got := target.restricted[storekey.Object(sha256Of([]byte(content)))]; got != want {
				t.Errorf("%s: %q is for masters only: %t, want %t", step, content, got, want)
			}
		}
	}

	target.refuses = true
	if !publish(map[string]string{"addons/a.yaml": "old secret", "roles/pod.yaml": "pod"}).AddonsExposed {
		t.Error("a publisher without the permission is not warned")
	}

	target.refuses = false
	publish(map[string]string{"addons/a.yaml": "secret", "addons/b.yaml": "both", "roles/b.yaml": "both", "addons/pod.yaml": "pod", "kubelet": "program"})
	restricted("with the permission", map[string]bool{"old secret": true, "secret": true, "both": false, "program": false})
	restricted("minions may still boot the publication before", map[string]bool{"pod": false})

	publish(map[string]string{"roles/moved.yaml": "secret"})
	restricted("an add-on has become a minion's file", map[string]bool{"old secret": true, "secret": false})
}
