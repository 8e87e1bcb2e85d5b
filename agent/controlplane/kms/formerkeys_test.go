package kms

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/etcd/etcdtest"
	"rekindle/agent/store"
	"rekindle/agent/versions"
)

func TestFormerKeysAreReleasedAfterTwoScans(t *testing.T) {
	records := store.NewDir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		f := formerKeys{ref: "s3:keys.yaml", records: records}
		for i, scan := range []struct {
			used, released bool
			err            error
		}{{used: true}, {}, {err: errors.New("no answer")}, {}, {released: true}, {used: true}} {
			f.used = func(context.Context) (bool, error) { return scan.used, scan.err }
			errPass := f.pass(t.Context())
			record, err := versions.Read(t.Context(), records)
			if err != nil || !errors.Is(errPass, scan.err) || (record.UnusedEncryptionConfig != "") != scan.released {
				t.Errorf("scan %d: got %q, %v, %v; want released %t", i, record.UnusedEncryptionConfig, errPass, err, scan.released)
			}
			time.Sleep(rescanInterval)
		}
	})
}

// The old configuration may encrypt more than Secrets.
func TestForeignValues(t *testing.T) {
	client := etcdtest.Start(t, 1, etcdtest.Options{}).Client(t)
	for _, c := range []struct {
		key, value string
		want       bool
	}{
		{"/registry/secrets/a/plain", "k8s\x00", false},
		{"/registry/secrets/a/ours", "k8s:enc:kms:v2:rekindle:x", false},
		{"/registry/configmaps/a/theirs", "k8s:enc:aescbc:v1:k:x", true},
	} {
		_, errPut := client.Put(t.Context(), c.key, c.value)
		if got, err := hasForeignValue(t.Context(), client, "/registry"); errors.Join(err, errPut) != nil || got != c.want {
			t.Errorf("with %s: got %t, %v, %v, want %t", c.key, got, errPut, err, c.want)
		}
	}
}

// A cluster may have no Secret yet, and write one a moment later.
func TestFormerKeysAreNeededWhileTheyEncrypt(t *testing.T) {
	for writer, want := range map[string]bool{"": true, "none": true, "key-1": false} {
		f := formerKeys{records: store.NewDir(t.TempDir()), used: func(context.Context) (bool, error) { return false, nil }}
		errRecord := versions.RecordRunning(t.Context(), f.records, "i-a", versions.Server{Kubernetes: "1.37.3", Encryption: writer}, nil)
		if got, err := f.isNeeded(t.Context()); errors.Join(err, errRecord) != nil || got != want {
			t.Errorf("%q: got %t, %v, %v, want %t", writer, got, errRecord, err, want)
		}
	}
}
