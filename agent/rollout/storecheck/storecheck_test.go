package storecheck

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"aead.dev/minisign"

	"rekindle/agent/assets"
	"rekindle/agent/rollout/record"
	"rekindle/agent/status"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

const (
	amd = "kubernetes/v1.37.2/linux/amd64/kubelet"
	arm = "kubernetes/v1.37.2/linux/arm64/kubelet"
)

// site is a signed store. Its files have their paths as their contents.
type site struct {
	*store.Dir
	t        *testing.T
	root     string
	key      minisign.PrivateKey
	settings Settings
	record   record.Record
	fallback string   // its ID
	failing  sync.Map // errors of reads, by key
	reads    atomic.Int32
}

func newSite(t *testing.T) *site {
	t.Helper()
	public, secret, err := minisign.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	s := &site{t: t, root: t.TempDir(), key: secret}
	s.Dir = store.NewPublicDir(s.root)
	s.settings = Settings{PublicKeys: []string{public.String()}, Records: []string{"pki/ca"}}
	s.write(s.root, "pki/ca", "x")

	s.publish("forgotten")
	first, second := s.publish(amd, "first"), s.publish(amd, arm, "second")
	s.publish(amd, arm, "third")
	s.fallback = first.ID
	s.record = record.Record{
		Publications: []record.Listed{{Publication: first}, {Publication: second}},
		Roles:        map[string]record.Role{"minion": {Stable: second.Short(), Booted: first.Short()}},
		Kinds:        map[string]record.KindEntry{},
	}
	s.addKind("amd64", second.Short())
	return s
}

func (s *site) addKind(arch, id string) {
	k := record.Kind{Role: "minion", Arch: arch}
	s.record.Kinds[k.String()] = record.KindEntry{Kind: k, Stable: id, Booted: s.fallback[:12]}
	s.save()
}

func (s *site) save() {
	data, err := json.Marshal(s.record)
	s.must(err)
	s.write(s.root, storekey.Rollout, string(data))
}

func (s *site) must(err error) {
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) write(dir, path, text string) {
	s.must(os.MkdirAll(filepath.Dir(filepath.Join(dir, path)), 0o755))
	s.must(os.WriteFile(filepath.Join(dir, path), []byte(text), 0o644))
}

func (s *site) publish(paths ...string) assets.Publication {
	dir := s.t.TempDir()
	for _, path := range paths {
		s.write(dir, path, path)
	}
	result, err := assets.Publish(s.t.Context(), assets.PublishOptions{Dir: dir, Target: s.Dir, Key: &s.key})
	s.must(err)
	return result.Publication
}

func (s *site) lose(key string) { s.must(s.Delete(s.t.Context(), key)) }

func (s *site) Read(ctx context.Context, key string, r store.Range) (io.ReadCloser, error) {
	s.reads.Add(1)
	if err, fails := s.failing.Load(key); fails {
		return nil, err.(error)
	}
	return s.Dir.Read(ctx, key, r)
}

func keyOf(path string) string { return fmt.Sprintf("objects/%x", sha256.Sum256([]byte(path))) }

var errOutage = errors.New("503 SlowDown")

func TestCheck(t *testing.T) {
	for name, c := range map[string]struct {
		spoil   func(*site)
		fault   string
		unknown bool
	}{
		"a file that no node boots": {spoil: func(s *site) { s.lose(keyOf("forgotten")) }},
		"an unused architecture":    {spoil: func(s *site) { s.lose(keyOf(arm)) }},
		"a released master's record": {fault: arm + " of the stable", spoil: func(s *site) {
			clear(s.record.Kinds)
			s.save()
			s.lose(keyOf(arm))
		}},
		"a way back": {fault: "first of the fallback", spoil: func(s *site) {
			entry := s.record.Kinds["minion//amd64"]
			entry.Booted, entry.Former = entry.Stable, []record.Former{{Publication: entry.Booted}}
			s.record.Kinds["minion//amd64"] = entry
			s.save()
			s.lose(keyOf("first"))
		}},
		"no kubelet": {spoil: func(s *site) { s.addKind("arm64", s.fallback[:12]) }, fault: "no kubelet for minion//arm64"},
		"stable":     {spoil: func(s *site) { s.lose(keyOf(amd)) }, fault: amd + " of the stable publication 3"},
		"fallback":   {spoil: func(s *site) { s.lose(keyOf("first")) }, fault: "first of the fallback publication 2"},
		"newest":     {spoil: func(s *site) { s.lose(keyOf("third")) }, fault: "third of the newest publication 4"},
		"manifest":   {spoil: func(s *site) { s.lose("manifest.json") }, fault: "manifest.json is missing"},
		"by ID":      {spoil: func(s *site) { s.lose("objects/" + s.fallback + ".json") }, fault: "manifest of the fallback"},
		"signature":  {spoil: func(s *site) { s.lose("objects/" + s.fallback + ".minisig") }, fault: "is not signed"},
		"authority":  {spoil: func(s *site) { s.lose("pki/ca") }, fault: "pki/ca is missing"},
		"damaged":    {spoil: func(s *site) { s.write(s.root, keyOf("first"), "FIRST") }, fault: "is damaged"},
		"archived":   {spoil: func(s *site) { s.failing.Store(keyOf(amd), store.ErrArchived) }, fault: "is archived"},
		"denied":     {spoil: func(s *site) { s.failing.Store(keyOf(amd), store.ErrDenied) }, fault: "is denied"},

		"an outage":               {spoil: func(s *site) { s.failing.Store(keyOf(amd), errOutage) }, unknown: true},
		"an outage of signatures": {spoil: func(s *site) { s.failing.Store("manifest.minisig", errOutage) }, unknown: true},
		"a damaged record":        {spoil: func(s *site) { s.write(s.root, storekey.Rollout, "{") }, unknown: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t)
				c.spoil(s)

				r := (&Auditor{Settings: s.settings, Store: s, Entitled: true}).Check(t.Context())
				if len(r.Faults) != min(len(c.fault), 1) || !strings.Contains(strings.Join(r.Faults, ""), c.fault) {
					t.Errorf("faults = %q, want %q", r.Faults, c.fault)
				}
				if (r.Unknown != nil) != c.unknown {
					t.Errorf("unknown = %v, want %v", r.Unknown, c.unknown)
				}
			})
		})
	}
}

func TestServiceChecksDailyAndAfterEachPublication(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, logger := newSite(t), slog.New(slog.DiscardHandler)
		recorder := status.NewRecorder(filepath.Join(t.TempDir(), "status.json"), "test", logger)
		defer recorder.Close()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go (&Service{Settings: s.settings, Store: s, Recorder: recorder, Logger: logger}).Run(ctx)
		after := func(d time.Duration, faults int, unknown bool) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			got := recorder.Snapshot()
			if c := got.StoreCheck; c.Faults != faults || len(got.Warnings) != faults || (c.Unknown != "") != unknown {
				t.Errorf("got %+v and %v, want %d faults, unknown %v", c, got.Warnings, faults, unknown)
			}
		}

		after(time.Second, 0, false)
		s.reads.Store(0)
		s.failing.Store(keyOf(amd), store.ErrDenied)
		after(23*time.Hour, 0, false)
		if n := s.reads.Load(); n > 0 {
			t.Errorf("%d reads at rest, want none", n)
		}
		after(time.Hour, 1, false)
		s.failing.Store(keyOf(amd), errOutage)
		after(time.Minute, 1, true)
		s.failing.Clear()
		after(time.Minute, 0, false)

		s.lose(keyOf("first"))
		s.publish("fourth")
		after(time.Minute, 1, false)

		stop()
		synctest.Wait()
		if got := recorder.Snapshot(); got.StoreCheck != nil || len(got.Warnings) > 0 {
			t.Errorf("a master that no longer leads has %+v and %v", got.StoreCheck, got.Warnings)
		}
	})
}
