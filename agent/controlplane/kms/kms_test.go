package kms

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/kms"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/encoding/protowire"
	api "k8s.io/kms/apis/v2"

	"rekindle/agent/etcd/etcdtest"
	"rekindle/agent/kube"
	"rekindle/agent/store"
	"rekindle/agent/versions"
)

// fakeKMS "encrypts" by prepending the key ID.
type fakeKMS struct {
	refused *error // by Decrypt
	silent  bool
}

func (f fakeKMS) plugin() *Plugin {
	return &Plugin{key: "key-1", encrypt: f.Encrypt, decrypt: f.Decrypt}
}

func (f fakeKMS) Encrypt(ctx context.Context, in *kms.EncryptInput, _ ...func(*kms.Options)) (*kms.EncryptOutput, error) {
	if f.silent {
		<-ctx.Done()
	}
	return &kms.EncryptOutput{CiphertextBlob: append([]byte(*in.KeyId+":"), in.Plaintext...)}, ctx.Err()
}

func (f fakeKMS) Decrypt(_ context.Context, in *kms.DecryptInput, _ ...func(*kms.Options)) (*kms.DecryptOutput, error) {
	_, data, ok := strings.Cut(string(in.CiphertextBlob), ":")
	if !ok || in.EncryptionContext["rekindle"] != "secrets" {
		return nil, errors.New("InvalidCiphertextException")
	}
	return &kms.DecryptOutput{Plaintext: []byte(data)}, *f.refused
}

// If KMS hangs, Status still returns the key ID before the API server times out, so Secrets stay writable.
func TestStatusWithSilentKMS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		status, err := fakeKMS{silent: true}.plugin().Status(ctx)
		if err != nil || ctx.Err() != nil || status.KeyID != "key-1" || status.Healthz == healthy {
			t.Errorf("%+v, %v, %v", status, err, ctx.Err())
		}
	})
}

// TestPlugin calls the plugin as the API server does, and again after a restart on the same socket.
func TestPlugin(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "kms.sock")
	for range 2 {
		var refused error
		ctx, stop := context.WithCancel(t.Context())
		listens, served := make(chan struct{}), make(chan error, 1)
		plugin := fakeKMS{refused: &refused}.plugin()
		go func() { served <- plugin.Serve(ctx, socket, func() error { close(listens); return nil }) }()
		<-listens
		connection, err := grpc.NewClient("unix:"+socket, grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			t.Fatal(err)
		}
		client := api.NewKeyManagementServiceClient(connection)
		sealed, err := client.Encrypt(ctx, &api.EncryptRequest{Plaintext: []byte("seed")})
		if err != nil || sealed.KeyId != "key-1" {
			t.Fatalf("%v, %v", sealed, err)
		}
		opened, err := client.Decrypt(ctx, &api.DecryptRequest{Ciphertext: sealed.Ciphertext, KeyId: sealed.KeyId})
		if err != nil || string(opened.Plaintext) != "seed" {
			t.Errorf("%v, %v", opened, err)
		}
		if _, err = client.Decrypt(ctx, &api.DecryptRequest{Ciphertext: []byte("x"), KeyId: "key-0"}); err == nil || !strings.Contains(err.Error(), "key-0") {
			t.Errorf("garbage: %v", err)
		}
		if err := Healthy(ctx, socket); err != nil {
			t.Error(err)
		}
		refused = errors.New("AccessDeniedException")
		// The plugin still reports the key ID, so the API server keeps using its cached key.
		status, err := client.Status(ctx, &api.StatusRequest{})
		if err != nil || status.KeyId != "key-1" || status.Version != "v2" {
			t.Errorf("%v, %v", status, err)
		}
		if err := Healthy(ctx, socket); err == nil || !strings.Contains(err.Error(), "kms:Decrypt with key-1: AccessDeniedException") {
			t.Errorf("without the right to decrypt: %v", err)
		}
		stop()
		if err := errors.Join(<-served, connection.Close()); err != nil {
			t.Error(err)
		}
	}
	if err := Healthy(t.Context(), socket); err == nil {
		t.Error("a plugin that has ended is healthy")
	}
}

// stored returns the etcd value of a Secret that is encrypted with key.
func stored(key string) string {
	switch key {
	case "none":
		return "k8s\x00\n\x0c\n\x02v1"
	case unknown:
		return "k8s:enc:aescbc:v1:key1:0123"
	}
	object := protowire.AppendBytes(protowire.AppendTag(nil, 1, protowire.BytesType), []byte("data"))
	object = protowire.AppendString(protowire.AppendTag(object, fieldKeyID, protowire.BytesType), key)
	object = protowire.AppendVarint(protowire.AppendTag(object, 5, protowire.VarintType), 1)
	return kmsPrefix + string(object)
}

func FuzzKeyOf(f *testing.F) {
	for _, key := range []string{"none", unknown, "arn:aws:kms:eu-west-1:123456789012:key/1"} {
		f.Add([]byte(stored(key)))
		if got := keyOf([]byte(stored(key))); got != key {
			f.Errorf("%s, want %s", got, key)
		}
	}
	f.Add([]byte(kmsPrefix + "\x12"))
	f.Fuzz(func(t *testing.T, value []byte) {
		if keyOf(value) == "" {
			t.Error("no key")
		}
	})
}

// TestRead reads Secrets from a real etcd, over several pages.
func TestRead(t *testing.T) {
	client := etcdtest.Start(t, 1, etcdtest.Options{}).Client(t)
	put := func(name, value string) {
		if _, err := client.Put(t.Context(), "/registry/"+name, value); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 2*pageSize + 1 {
		put("secrets/shop/a"+strings.Repeat("x", i), stored("old"))
	}
	put("secrets/shop/new", stored("new"))
	put("secrets/web/plain", stored("none"))
	put("configmaps/shop/settings", stored("none"))
	found, stale, err := scan(t.Context(), client, "registry/", "new")
	if err != nil || !maps.Equal(found, map[string]int{"old": 2*pageSize + 1, "new": 1, "none": 1}) || len(stale) != 2*pageSize+2 {
		t.Errorf("%v, %d others, %v", found, len(stale), err)
	}
	if !slices.Contains(stale, secret{"web", "plain"}) {
		t.Error(stale)
	}
}

// world is a fake cluster that maps each Secret's name to its encryption key.
type world struct {
	*Rewriter
	secrets map[string]string
	reads   int
}

func newWorld(t *testing.T) *world {
	w := &world{secrets: map[string]string{}}
	w.Rewriter = &Rewriter{self: "i-a", interval: 10 * time.Minute, records: store.NewDir(t.TempDir()), logger: slog.New(slog.DiscardHandler),
		count: NewSecretsGauge(),
		scan: func(_ context.Context, wanted string) (map[string]int, []secret, error) {
			w.reads++
			found, stale := map[string]int{}, []secret(nil)
			for name, key := range w.secrets {
				if found[key]++; key != wanted {
					stale = append(stale, secret{"shop", name})
				}
			}
			return found, stale, nil
		}}
	return w
}

// TestRewriter enables, rotates and disables encryption. A key counts as in use until no Secret has been encrypted with it for a while.
func TestRewriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		tell := func(instance, key string) {
			t.Helper()
			if err := versions.RecordRunning(t.Context(), w.records, instance, versions.Server{Kubernetes: "1.37.3", Encryption: key}, nil); err != nil {
				t.Fatal(err)
			}
		}
		own := "none"
		w.touch = func(_ context.Context, _ *kube.Client, s secret) error { w.secrets[s.name] = own; return nil }
		expect := func(when string, under, keys string) {
			t.Helper()
			record, err := versions.Read(t.Context(), w.records)
			if got := strings.Join(record.EncryptionKeys, " "); err != nil || w.secrets["a"] != under || got != keys {
				t.Errorf("%s: a Secret is under %s, want %s; keys in use are %q, want %q; %v", when, w.secrets["a"], under, got, keys, err)
			}
		}
		w.secrets["a"] = "none"
		pass := func() {
			time.Sleep(w.interval)
			if err := w.pass(t.Context(), nil); err != nil {
				t.Fatal(err)
			}
		}
		pass()
		if w.reads > 0 {
			t.Error("Secrets are read though nobody encrypts them")
		}
		tell("i-a", "k1")
		tell("i-b", "none")
		own = "k1"
		pass()
		expect("another master writes plain Secrets", "none", "k1")
		tell("i-b", "k1")
		pass()
		expect("on", "k1", "k1")
		pass()
		reads := w.reads
		pass()
		if w.reads != reads {
			t.Error("Secrets are read again though all is done")
		}
		own = "k2"
		tell("i-a", "k2")
		tell("i-b", "k2")
		pass()
		expect("a new key", "k2", "k2 k1")
		pass()
		expect("an API server may still use the old key", "k2", "k2 k1")
		pass()
		expect("later", "k2", "k2")
		own = "none"
		tell("i-a", "none")
		tell("i-b", "none")
		pass()
		expect("off", "none", "k2")
		pass()
		pass()
		expect("later", "none", "")
		w.secrets["a"] = "k1" // somebody restored an old backup
		time.Sleep(rescanInterval)
		pass()
		if w.secrets["a"] != "none" {
			t.Errorf("of an older backup there is a Secret under %s", w.secrets["a"])
		}
		tell("i-a", "none")
		pass()
		own = "k3"
		tell("i-a", "k3")
		tell("i-b", "k3")
		pass()
		expect("on again, before the next scan is due", "k3", "k3")
	})
}
