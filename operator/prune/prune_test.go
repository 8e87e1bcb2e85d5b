package prune

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/rollout/record"
	"rekindle/agent/rollout/storecheck"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/agent/versions"
)

// site is a store whose requests a test can delay or fail.
type site struct {
	*store.Dir
	t      *testing.T
	root   string
	before func(operation, key string) error
}

func newSite(t *testing.T) site {
	t.Helper()
	root := t.TempDir()
	return site{Dir: store.NewPublicDir(root), t: t, root: root, before: func(string, string) error { return nil }}
}

func (s site) with(before func(operation, key string) error) site {
	s.before = before
	return s
}

func (s site) Get(ctx context.Context, key string) ([]byte, store.Version, error) {
	if err := s.before("get", key); err != nil {
		return nil, "", err
	}
	return s.Dir.Get(ctx, key)
}

func (s site) Read(ctx context.Context, key string, r store.Range) (io.ReadCloser, error) {
	if err := s.before("read", key); err != nil {
		return nil, err
	}
	return s.Dir.Read(ctx, key, r)
}

func (s site) Put(ctx context.Context, key string, data []byte, was store.Version) (store.Version, error) {
	if err := s.before("put", key); err != nil {
		return "", err
	}
	return s.Dir.Put(ctx, key, data, was)
}

func (s site) Delete(ctx context.Context, key string) error {
	if err := s.before("delete", key); err != nil {
		return err
	}
	return s.Dir.Delete(ctx, key)
}

func writeFile(t *testing.T, name, text string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), 0o644)); err != nil {
		t.Error(err)
	}
}

func (s site) write(key, text string) { writeFile(s.t, filepath.Join(s.root, key), text) }

func (s site) writeJSON(key string, value any) {
	data, err := json.Marshal(value)
	if err != nil {
		s.t.Fatal(err)
	}
	s.write(key, string(data))
}

// tryPublish publishes files that have their paths as their contents.
func (s site) tryPublish(paths ...string) (assets.Result, error) {
	dir := s.t.TempDir()
	for _, path := range paths {
		writeFile(s.t, filepath.Join(dir, path), path)
	}
	return assets.Publish(s.t.Context(), assets.PublishOptions{Dir: dir, Target: s})
}

func (s site) publish(paths ...string) assets.Publication {
	result, err := s.tryPublish(paths...)
	if err != nil {
		s.t.Error(err)
	}
	return result.Publication
}

func (s site) keys() []string {
	keys, err := s.List(s.t.Context(), "", 0)
	if err != nil {
		s.t.Fatal(err)
	}
	return slices.DeleteFunc(keys, func(key string) bool { return key == "objects/prune.lock" })
}

// removes prunes, and checks that exactly these things are gone, as the rehearsal has said.
func (s site) removes(keep Retention, want ...string) {
	s.t.Helper()
	stay := s.keys()
	plan, errPlan := Rehearse(s.t.Context(), s, keep)
	done, err := Run(s.t.Context(), s, keep)
	if err != nil || errPlan != nil || !slices.Equal(plan.Remove, done.Remove) {
		s.t.Fatalf("rehearsed %v, %v; removed %v, %v", plan.Remove, errPlan, done.Remove, err)
	}

	var got []string
	for _, r := range done.Remove {
		got = append(got, r.Was)
		stay = slices.DeleteFunc(stay, func(key string) bool { return key == r.Key })
	}
	slices.Sort(got)
	if !slices.Equal(got, want) || !slices.Equal(s.keys(), stay) {
		s.t.Errorf("removed %q, want %q; the store has %q, want %q", got, want, s.keys(), stay)
	}
}

// age gives every file the fake clock's time.
func (s site) age() {
	for _, key := range s.keys() {
		if err := os.Chtimes(filepath.Join(s.root, key), time.Now(), time.Now()); err != nil {
			s.t.Fatal(err)
		}
	}
}

func (s site) faults() []string { return (&storecheck.Auditor{Store: s}).Check(s.t.Context()).Faults }

func TestKeepsWhatNodesMayBoot(t *testing.T) {
	s := newSite(t)
	s.publish("old", "shared")
	healthy, listed := s.publish("healthy"), s.publish("listed")
	s.publish("newest", "shared")
	s.writeJSON(storekey.Running, versions.Record{Healthy: []string{healthy.ID, listed.ID}})
	s.writeJSON(storekey.Rollout, record.Record{Publications: []record.Listed{{Publication: s.publish("candidate")}}})
	s.publish("newest", "shared")
	for _, key := range []string{"pki/private/etcd.json", "etcd/main/other", "objects/notes", "nodes/i-1/boot.json"} {
		s.write(key, "x")
	}

	s.removes(Retention{}, "old")
	s.removes(Retention{})
}

func TestRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const day = 24 * time.Hour
		s := newSite(t)
		s.write("locks/status/i-gone.json", "{}")
		s.write("locks/status/i-stopped.json", "{}")
		s.writeJSON(storekey.Rollout, record.Record{Servers: map[string]record.NodeReport{"i-stopped": {}}})
		s.publish("a")
		s.publish("b")
		s.age()
		time.Sleep(10 * day)
		s.publish("c")
		s.write("objects/"+strings.Repeat("0", 64), "a released publisher's upload")

		s.removes(Retention{Age: 11 * day})
		s.removes(Retention{Count: 3, Age: day}, "the report of a former master")
		s.removes(Retention{Age: day}, "a") // b was the newest until now
		s.removes(Retention{}, "b", "in no publication")
	})
}

func TestKeepsWhatCanRunABackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		kubelet := func(version string) string { return "kubernetes/v" + version + "/linux/amd64/kubelet" }
		for _, version := range []string{"1.34.0", "1.35.0", "1.35.1", "1.36.0"} {
			s.publish(kubelet(version))
			time.Sleep(time.Hour)
		}
		denied := s.with(func(operation, key string) error {
			return map[string]error{"put manifest.json": store.ErrDenied}[operation+" "+key]
		})
		if _, err := denied.tryPublish("abandoned"); err == nil {
			t.Fatal("the publisher was not stopped")
		}
		taken := backup.Entry{Cluster: "main", ID: backup.ID(1, time.Now(), 7)}
		s.write(taken.ManifestKey(), "{}")
		s.write(taken.SnapshotKey(), "data")
		time.Sleep(time.Hour)
		s.publish(kubelet("1.36.1"))
		s.publish(kubelet("1.37.0"))

		s.removes(Retention{}, "abandoned", kubelet("1.34.0"), kubelet("1.35.0"), kubelet("1.36.1"))
	})
}

func TestRemovesNothingWhileSomethingIsUnknown(t *testing.T) {
	lost := strings.Repeat("0", 64)
	lineage := func(place string) string {
		return `{"token":"t","holder":{"instance":"i-1"},"uid":"u","generation":1,"state":"running","store":"` + place + `"}`
	}
	for name, c := range map[string]struct{ key, text, want string }{
		"the roll-out record":      {storekey.Rollout, "{", "damaged"},
		"a later release's record": {storekey.Rollout, `{"version":99}`, "newer rekindle"},
		"the running versions":     {storekey.Running, "{", "damaged"},
		"the stable manifest":      {storekey.Running, `{"editions":["` + lost + `"]}`, "stable publication are unknown"},
		"the newest manifest":      {"manifest.json", "{", "run `rekindle publish`"},
		"an older manifest":        {"objects/" + lost + ".json", "{", "sha256 mismatch"},
		"the lineage":              {storekey.Lineage("main"), "{", "lineage.json"},
		"a replica":                {storekey.Lineage("main"), lineage("s3://other/prod"), "replica of s3://other/prod"},
		"a cluster without record": {storekey.Lineage("main"), lineage(""), "which publications its nodes boot"},
		"a denied record":          {storekey.Rollout, "denied", "access denied"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.publish("old")
			s.publish("new")
			s.write(c.key, c.text)
			before := s.keys()

			_, err := Run(t.Context(), s.with(func(_, key string) error {
				if key == c.key && c.text == "denied" {
					return store.ErrDenied
				}
				return nil
			}), Retention{})
			if err == nil || !strings.Contains(err.Error(), c.want) || !slices.Equal(s.keys(), before) {
				t.Errorf("got %v and %d keys, want %q and %d", err, len(s.keys()), c.want, len(before))
			}
		})
	}
}

// pausing returns the site for a client that pauses before its nth request, and whether it has got that far.
func (s site) pausing(n int32, pause time.Duration) (site, func() bool) {
	var requests atomic.Int32
	return s.with(func(string, string) error {
		if requests.Add(1) == n {
			time.Sleep(pause)
		}
		return nil
	}), func() bool { return requests.Load() >= n }
}

// A publisher uses an object again that the prune would remove. It pauses at each of its requests. The prune
// then runs to its end, or up to its removal, or up to its lock.
func TestAPublicationBesideAPruneIsComplete(t *testing.T) {
	for _, undo := range []bool{false, true} {
		for _, slow := range []string{"", "delete", "put"} {
			for n, more := int32(1), true; more; n++ {
				synctest.Test(t, func(t *testing.T) { more = race(t, undo, slow, n) })
			}
		}
	}
}

func race(t *testing.T, undo bool, slow string, n int32) (paused bool) {
	t.Helper()
	s := newSite(t)
	old := s.publish("old")
	s.publish("new")

	var pruning sync.WaitGroup
	pruning.Go(func() {
		time.Sleep(time.Second)
		_, err := Run(t.Context(), s.with(func(operation, _ string) error {
			if operation == slow {
				time.Sleep(3 * time.Second)
			}
			return nil
		}), Retention{})
		if err != nil {
			t.Errorf("undo %v, slow %q, request %d: prune: %v", undo, slow, n, err)
		}
	})

	publisher, reached := s.pausing(n, 2*time.Second)
	if undo {
		_, err := assets.Republish(t.Context(), assets.PublishOptions{Target: publisher}, old.ID)
		if err != nil && !errors.Is(err, store.ErrAbsent) {
			t.Errorf("slow %q, request %d: undo: %v", slow, n, err)
		}
	} else {
		publisher.publish("old", "fresh")
	}
	pruning.Wait()

	if faults := s.faults(); len(faults) > 0 {
		t.Errorf("undo %v, slow %q, request %d: %q", undo, slow, n, faults)
	}
	return reached()
}

func TestADeadPruneDoesNotStopAPublisher(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.write("objects/prune.lock", `{"holder":"rekindle prune","nonce":"n"}`)
		if got := s.publish("a"); got.Serial != 1 {
			t.Errorf("published %s, want serial 1", got)
		}
	})
}

func TestStopsWhenSomebodyComesBetween(t *testing.T) {
	for want, change := range map[string]func(s site, manifest string){
		"published or pruned meanwhile": func(s site, _ string) { s.write("objects/prune.lock", `{"nonce":"taken over"}`) },
		"run `rekindle publish` again":  func(s site, manifest string) { s.write("manifest.json", manifest) },
	} {
		s := newSite(t)
		s.publish(strings.Split("abcdefghijklmnopqrstuvwxyz", "")...)
		manifest, _, _ := s.Get(t.Context(), "manifest.json")
		s.publish("new")

		var once sync.Once
		done, err := Run(t.Context(), s.with(func(operation, _ string) error {
			if operation == "delete" {
				once.Do(func() { change(s, string(manifest)) })
			}
			return nil
		}), Retention{})
		if err == nil || !strings.Contains(err.Error(), want) || len(done.Remove) != parallel {
			t.Errorf("removed %d, %v; want %d, %q", len(done.Remove), err, parallel, want)
		}
	}
}
