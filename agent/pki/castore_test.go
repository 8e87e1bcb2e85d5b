package pki

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/smithy-go"

	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// scripted is a store that returns scripted errors for the next requests for a key.
type scripted struct {
	*memory
	mu     sync.Mutex
	get    map[string]error
	put    map[string][]error // nil: success; errLost: the write succeeds but the response is lost
	before func(verb, key string)
}

var errLost = errors.New("lost")

func (s *scripted) Get(ctx context.Context, key string) ([]byte, store.Version, error) {
	if s.before != nil {
		s.before("get", key)
	}
	if err := s.get[key]; err != nil {
		return nil, "", err
	}
	return s.memory.Get(ctx, key)
}

func (s *scripted) Put(ctx context.Context, key string, data []byte, was store.Version) (store.Version, error) {
	s.mu.Lock()
	var next error
	if left := s.put[key]; len(left) > 0 {
		next, s.put[key] = left[0], left[1:]
	}
	s.mu.Unlock()
	if errors.Is(next, errLost) {
		_, _ = s.memory.Put(ctx, key, data, was)
	}
	if next != nil {
		return "", next
	}
	return s.memory.Put(ctx, key, data, was)
}

func wantReason(t *testing.T, err error, reason reasons.Reason, hint string) {
	t.Helper()
	got, said := reasons.Of(err)
	if got != reason || !strings.Contains(said, hint) {
		t.Errorf("reason %s, hint %q; want %s with %q; the error is %v", got, said, reason, hint, err)
	}
}

func TestVaultOverADirectory(t *testing.T) {
	records := store.NewDir(t.TempDir())
	for _, name := range Names {
		caStore := testCAStore(records)
		if _, err := caStore.Public(t.Context(), name); !errors.Is(err, ErrAbsent) {
			t.Errorf("%s: before it exists: %v", name, err)
		}
		a, err := caStore.Private(t.Context(), name)
		if err != nil {
			t.Fatal(err)
		}
		again, err := testCAStore(records).Private(t.Context(), name)
		if err != nil || again.Fingerprint() != a.Fingerprint() || !keyMatches(again.Key, a.Key.Public()) {
			t.Errorf("%s: read again: %v", name, err)
		}
		public, err := caStore.Public(t.Context(), name)
		if err != nil || public.Key != nil || public.Fingerprint() != a.Fingerprint() {
			t.Errorf("%s: public: %v", name, err)
		}
	}
	if _, err := testCAStore(records).Private(t.Context(), "kubelet"); err == nil {
		t.Error("made an authority that does not exist")
	}
	if _, err := testCAStore(store.NewDir("/nowhere")).Private(t.Context(), Etcd); errors.Is(err, ErrAbsent) || err == nil {
		t.Errorf("a store that is not there: %v", err)
	}
}

// No authority is created while a relevant record is unreadable.
func TestUnknownIsNeverCreated(t *testing.T) {
	for _, key := range []string{storekey.Authority(Etcd), BundleKey(Etcd), "etcd/main/lineage.json"} {
		records := &scripted{memory: newMemory(), get: map[string]error{key: errServer}}
		records.records["etcd/main/lineage.json"] = `{"state":"creating"}`
		_, err := testCAStore(records).Private(t.Context(), Etcd)
		wantReason(t, err, reasons.StoreUnreachable, "")
		if len(records.puts) != 0 {
			t.Errorf("%s unreadable: wrote %v", key, records.puts)
		}
	}
}

func TestEvidence(t *testing.T) {
	for name, test := range map[string]struct {
		records map[string]string
		disk    string
		want    string // "" means the authority is created
	}{
		"nothing":              {nil, "", ""},
		"other CAs":            {map[string]string{storekey.Authority(Kubernetes): "{}", BundleKey(Kubernetes): "x"}, "", ""},
		"etcd being created":   {map[string]string{"etcd/main/lineage.json": `{"state":"creating"}`}, "", ""},
		"a self-test's rest":   {map[string]string{"etcd/main/selftest-0123": "1"}, "", ""},
		"its public part":      {map[string]string{BundleKey(Etcd): "x"}, "", "pki/public/etcd.crt exists"},
		"etcd that serves":     {map[string]string{"etcd/main/lineage.json": `{"state":"running"}`}, "", "etcd/main/lineage.json exists"},
		"etcd being restored":  {map[string]string{"etcd/main/lineage.json": `{"state":"restoring"}`}, "", "etcd/main/lineage.json exists"},
		"a garbled lineage":    {map[string]string{"etcd/events/lineage.json": "{"}, "", "etcd/events/lineage.json exists"},
		"a backup":             {map[string]string{"etcd/main/backups/1/x/manifest.json": "{}"}, "", "backups/1/x/manifest.json exists"},
		"this node's own disk": {nil, "/etc/kubernetes/pki/etcd/ca.key", "/etc/kubernetes/pki/etcd/ca.key exists"},
	} {
		t.Run(name, func(t *testing.T) {
			records := newMemory()
			for key, text := range test.records {
				records.records[key] = text
			}
			caStore := testCAStore(records)
			caStore.Evidence = func(context.Context, string) (string, error) { return test.disk, nil }
			_, err := caStore.Private(t.Context(), Etcd)
			wantError(t, err, test.want)
			if test.want == "" {
				return
			}
			wantReason(t, err, reasons.PKIBlocked, "rekindle pki import")
			if len(records.puts) != 0 {
				t.Errorf("wrote %v", records.puts)
			}
			caStore.Force = true
			if _, err := caStore.Private(t.Context(), Etcd); err != nil {
				t.Errorf("anyway: %v", err)
			}
		})
	}
	records := newMemory()
	records.records["etcd/main/lineage.json"] = `{"state":"running"}`
	caStore := testCAStore(records)
	_, err := caStore.Private(t.Context(), Kubernetes)
	wantError(t, err, "etcd/main/lineage.json exists")
	caStore.DedicatedEtcd = true
	if _, err := caStore.Private(t.Context(), Kubernetes); err != nil {
		t.Errorf("the first master beside nodes of etcd's own: %v", err)
	}
	_, err = caStore.Private(t.Context(), Etcd)
	wantError(t, err, "etcd/main/lineage.json exists")
	caStore = testCAStore(newMemory())
	caStore.Evidence = func(context.Context, string) (string, error) { return "", errServer }
	if _, err := caStore.Private(t.Context(), Etcd); !errors.Is(err, errServer) {
		t.Errorf("evidence that cannot be looked at: %v", err)
	}
}

// Another master may create the authority and start etcd between this master's read and its listing.
func TestEvidenceThatAnotherMasterJustMade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shared := newMemory()
		other := testCAStore(shared)
		late := &scripted{memory: shared}
		var once sync.Once
		late.before = func(verb, key string) {
			if key != BundleKey(Etcd) {
				return
			}
			once.Do(func() {
				if _, err := other.Private(t.Context(), Etcd); err != nil {
					t.Error(err)
				}
				shared.records["etcd/main/lineage.json"] = `{"state":"running"}`
			})
		}
		a, err := testCAStore(late).Private(t.Context(), Etcd)
		if err != nil {
			t.Fatal(err)
		}
		if b, err := other.Private(t.Context(), Etcd); err != nil || a.Fingerprint() != b.Fingerprint() {
			t.Errorf("two authorities, or %v", err)
		}
	})
}

func TestLostResponses(t *testing.T) {
	conflict := store.ErrConflict
	for name, test := range map[string]struct {
		put  []error
		want bool // the first call succeeds
	}{
		"none":                      {nil, true},
		"409 without a winner":      {[]error{conflict, conflict, conflict}, true},
		"applied, then 5xx":         {[]error{errLost}, false},
		"5xx":                       {[]error{errServer}, false},
		"somebody is always faster": {slices.Repeat([]error{conflict}, maxWriteAttempts), false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				records := &scripted{memory: newMemory(), put: map[string][]error{storekey.Authority(Etcd): test.put}}
				caStore := testCAStore(records)
				_, err := caStore.Private(t.Context(), Etcd)
				if (err == nil) != test.want {
					t.Errorf("first: %v", err)
				}
				if reason, _ := reasons.Of(err); err != nil && reason == reasons.Unknown {
					t.Errorf("no reason: %v", err)
				}
				if _, err := caStore.Private(t.Context(), Etcd); err != nil {
					t.Errorf("second: %v", err)
				}
				if n := count(records.puts, storekey.Authority(Etcd)); n != 1 {
					t.Errorf("written %d times", n)
				}
			})
		})
	}
}

func TestStoreThatIgnoresConditions(t *testing.T) {
	records := newMemory()
	records.ignores = true
	_, err := testCAStore(records).Private(t.Context(), Etcd)
	wantReason(t, err, reasons.PKIBlocked, "honours If-None-Match")
	if count(records.puts, storekey.Authority(Etcd)) != 0 {
		t.Error("an authority was written all the same")
	}
}

// The public record is rewritten only when it is missing, modified or from an older generation.
func TestPublicFollowsPrivate(t *testing.T) {
	records := newMemory()
	caStore := testCAStore(records)
	a, err := caStore.Private(t.Context(), Kubernetes)
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"", "garbage", string(made(t, Kubernetes).CertificatePEM())} {
		records.records[BundleKey(Kubernetes)] = text
		if text == "" {
			delete(records.records, BundleKey(Kubernetes))
		}
		if text == "garbage" {
			_, err := caStore.Public(t.Context(), Kubernetes)
			wantReason(t, err, reasons.PKIBlocked, "delete the object")
		}
		if _, err := caStore.Private(t.Context(), Kubernetes); err != nil {
			t.Error(err)
		}
		if !bytes.Equal([]byte(records.records[BundleKey(Kubernetes)]), a.CertificatePEM()) {
			t.Errorf("%.20q was left", text)
		}
	}
	before := len(records.puts)
	if _, err := caStore.Private(t.Context(), Kubernetes); err != nil || len(records.puts) != before {
		t.Errorf("wrote %v without need, error %v", records.puts[before:], err)
	}
}

// A master that read the record before a rotation must not overwrite the newer bundle.
func TestPublishDoesNotGoBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shared := newMemory()
		operator := testCAStore(shared)
		stale, err := operator.Private(t.Context(), Kubernetes)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := operator.Rotate(t.Context(), Kubernetes, StepBegin, Guard{}); err != nil {
			t.Fatal(err)
		}
		if err := operator.Publish(t.Context(), stale); err != nil {
			t.Fatal(err)
		}
		if n := strings.Count(shared.records[BundleKey(Kubernetes)], "BEGIN"); n != 2 {
			t.Errorf("%d generations are public, want both", n)
		}
	})
}

func TestExpiredAuthority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		records := newMemory()
		caStore := testCAStore(records)
		if _, err := caStore.Private(t.Context(), Kubernetes); err != nil {
			t.Fatal(err)
		}
		time.Sleep(caStore.AuthorityLife + time.Second)
		_, err := caStore.Private(t.Context(), Kubernetes)
		wantReason(t, err, reasons.PKIBlocked, "rekindle pki rotate STORE begin kubernetes")
		_, err = caStore.Public(t.Context(), Kubernetes)
		wantReason(t, err, reasons.PKIBlocked, "check the node's clock")
		for _, step := range []string{StepBegin, StepPromote, StepFinish} {
			if _, err := caStore.Rotate(t.Context(), Kubernetes, step, Guard{Settle: time.Hour, Life: time.Hour, Force: true}); err != nil {
				t.Fatalf("%s: %v", step, err)
			}
		}
		if _, err := caStore.Private(t.Context(), Kubernetes); err != nil {
			t.Errorf("after the rotation: %v", err)
		}
	})
}

func TestWarnsOnceOfAnUnsealedRecord(t *testing.T) {
	records := newMemory()
	if _, err := testCAStore(records).Private(t.Context(), Etcd); err != nil {
		t.Fatal(err)
	}
	var said bytes.Buffer
	caStore := testCAStore(records)
	caStore.Seal, caStore.Logger = newKMS().sealer(), slog.New(slog.NewTextHandler(&said, nil))
	for range 3 {
		if _, err := caStore.Private(t.Context(), Etcd); err != nil {
			t.Fatal(err)
		}
	}
	if strings.Count(said.String(), "rekindle pki seal STORE") != 1 || strings.Contains(said.String(), "PRIVATE") {
		t.Errorf("said %s", said.String())
	}
}

// The requests per authority are bounded, because each one delays a master's first unit by a round trip.
func TestFewRequests(t *testing.T) {
	var mu sync.Mutex
	asked := map[string]int{}
	records := &scripted{memory: newMemory(), before: func(_, key string) {
		mu.Lock()
		defer mu.Unlock()
		asked[key]++
	}}
	for _, boot := range []struct {
		what string
		most int // reads of each record
	}{{"the cluster's first boot", 2}, {"a master that is rebuilt", 1}} {
		clear(asked)
		bootstrap(t, records, "i-1")
		for _, name := range Names {
			for _, key := range []string{storekey.Authority(name), BundleKey(name)} {
				if asked[key] > boot.most {
					t.Errorf("%s reads %s %d times, at most %d are needed", boot.what, key, asked[key], boot.most)
				}
			}
		}
	}
}

// versioned is a bucket that keeps versions of deleted objects.
type versioned struct {
	*memory
	deleted []string
	err     error
}

func (v *versioned) Trace(_ context.Context, prefix string) (bool, error) {
	return slices.ContainsFunc(v.deleted, func(key string) bool { return strings.HasPrefix(key, prefix) }), v.err
}

// A new master must not create an authority if it boots after the cluster's objects were deleted and before their versions are restored.
func TestADeletedAuthorityIsNotReplaced(t *testing.T) {
	denied := &smithy.GenericAPIError{Code: "AccessDenied"}
	for name, test := range map[string]struct {
		bucket versioned
		want   reasons.Reason // "" means the authority is created
	}{
		"never there":                {versioned{}, ""},
		"deleted":                    {versioned{deleted: []string{storekey.Authority(Kubernetes)}}, reasons.PKIBlocked},
		"another deleted":            {versioned{deleted: []string{storekey.Authority(Etcd)}}, ""},
		"versions that are a secret": {versioned{err: denied}, ""},
		"no answer":                  {versioned{err: errServer}, reasons.StoreUnreachable},
	} {
		test.bucket.memory = newMemory()
		_, err := testCAStore(&test.bucket).Private(t.Context(), Kubernetes)
		if test.want != "" {
			wantReason(t, err, test.want, "")
		}
		if created := count(test.bucket.puts, storekey.Authority(Kubernetes)) == 1; created != (test.want == "") || created != (err == nil) {
			t.Errorf("%s: created %t, %v", name, created, err)
		}
	}
}
