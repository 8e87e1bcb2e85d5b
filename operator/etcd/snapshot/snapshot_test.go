package snapshot

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/store"
)

// database begins as bbolt's first page does. test/scripts/etcd_import.txtar has real snapshots.
var database = append([]byte("\x00\x00\x00\x00\x00\x00\x00\x00\x04\x00\x00\x00\x00\x00\x00\x00\xed\xda\x0c\xed"), make([]byte, 5000)...)

func packings(t testing.TB) map[string][]byte {
	t.Helper()
	var zipped bytes.Buffer
	packer := gzip.NewWriter(&zipped)
	_, errWrite := packer.Write(database)
	encoder, err := zstd.NewWriter(nil)
	if err = errors.Join(err, errWrite, packer.Close()); err != nil {
		t.Fatal(err)
	}
	return map[string][]byte{"plain": database, "gzip": zipped.Bytes(), "zstd": encoder.EncodeAll(database, nil)}
}

func read(t *testing.T, place string, bucket store.Blobs) (string, []byte, error) {
	t.Helper()
	source, err := Find(t.Context(), place, "main", func(string) (store.Blobs, error) { return bucket, nil })
	if err != nil {
		return "", nil, err
	}
	stream, err := source.Open(t.Context())
	if err != nil {
		return source.Name, nil, err
	}
	defer stream.Close()
	data, err := io.ReadAll(stream)
	return source.Name, data, err
}

// The query of a presigned URL is a credential.
func TestURL(t *testing.T) {
	files := packings(t)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if data := files[r.URL.Path[1:]]; data != nil && r.URL.RawQuery == "hunter2" {
			_, _ = w.Write(data)
		} else {
			http.NotFound(w, r)
		}
	}))
	defer server.Close()

	for name := range files {
		if shown, data, err := read(t, server.URL+"/"+name+"?hunter2", nil); err != nil || !bytes.Equal(data, database) || strings.Contains(shown, "hunter2") {
			t.Errorf("%s: got %s with %d bytes, %v", name, shown, len(data), err)
		}
	}
	if _, _, err := read(t, server.URL+"/absent?hunter2", nil); err == nil || !strings.Contains(err.Error(), "404") {
		t.Errorf("got %v, want 404", err)
	}
	server.Close()
	if _, _, err := read(t, server.URL+"/plain?hunter2", nil); err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("got %v, want an error without the query", err)
	}
}

func TestBucket(t *testing.T) {
	bucket := store.NewDir(t.TempDir())
	for _, dir := range []string{"prod/backups/etcd/main/1", "prod/backups/etcd/main/2", "prod/backups/etcd/events/3", "prod2/backups/etcd/main/4"} {
		for _, name := range []string{managerData, managerMeta} {
			if _, err := bucket.Put(t.Context(), dir+"/"+name, database, ""); err != nil {
				t.Fatal(err)
			}
		}
	}

	for place, want := range map[string]string{
		"prod": "main/2/", "prod/": "main/2/", "prod/backups/etcd/events": "events/3/", "prod/backups/etcd/main/1": "main/1/",
		"prod/backups/etcd/main/1/" + managerData: "main/1/", "": "backups of 3 etcd clusters", "staging": "no such file",
	} {
		got, _, err := read(t, "s3://state/"+place, bucket)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: got %q, want %q", place, got, want)
		}
	}
}

func FuzzUnpack(f *testing.F) {
	for _, data := range packings(f) {
		f.Add(data)
		f.Add(data[:len(data)/2])
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		stream, err := unpack(io.NopCloser(bytes.NewReader(data)))
		if err != nil {
			return
		}
		defer stream.Close()
		if header, _ := io.ReadAll(io.LimitReader(stream, backup.HeaderSize)); !backup.IsSnapshot(header) {
			t.Errorf("%q was taken for a snapshot", header)
		}
	})
}
