package store

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"rekindle/agent/assets"
	"rekindle/agent/store"
	"rekindle/agent/store/storetest"
	lab "rekindle/test/fake/s3"
)

// publication creates a directory to publish, with a small file and one that uploads in three parts.
func publication(t *testing.T) (dir string, files map[string][]byte) {
	t.Helper()
	dir, files = t.TempDir(), map[string][]byte{}
	for name, size := range map[string]int64{"small": small, "big": 17 * mib} {
		files[name], _ = io.ReadAll(storetest.Noise(size, size))
		if err := os.WriteFile(filepath.Join(dir, name), files[name], 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir, files
}

func (p *place) publish(dir string) (assets.Result, error) {
	p.t.Helper()
	target, err := assets.ParseTarget("s3://store/p", func(string) *s3.Client { return p.s3() })
	if err != nil {
		p.t.Fatal(err)
	}
	return assets.Publish(p.t.Context(), assets.PublishOptions{Dir: dir, Target: target})
}

// delivers fetches what was published, as a node does.
func (p *place) delivers(files map[string][]byte) {
	p.t.Helper()
	source, err := assets.ParseSource("s3://store/p", func(string) *s3.Client { return p.s3() }, nil)
	if err != nil {
		p.t.Fatal(err)
	}
	objects, err := assets.Open(p.t.Context(), assets.Options{Sources: []assets.Source{source}, CacheDir: p.t.TempDir()})
	if err != nil {
		p.t.Fatal(err)
	}
	for path, want := range files {
		if got, err := objects.Read(p.t.Context(), path); err != nil || !bytes.Equal(got, want) {
			p.t.Errorf("%s is not what was published: %d bytes, %v", path, len(got), err)
		}
	}
}

// TestPublish publishes and fetches despite errors and dropped connections, then publishes again to repair damaged objects.
func TestPublish(t *testing.T) {
	skipIfShort(t)
	p := newPlace(t, plain)
	dir, files := publication(t)
	for _, do := range []lab.Effect{lab.SlowDown, lab.Reset, lab.ErrorAfter, lab.Lost} {
		p.Faults().Add(lab.Fault{Method: "PUT", Probability: 0.1, Do: do})
		p.Faults().Add(lab.Fault{Method: "GET", Probability: 0.1, Do: do})
	}
	if first, err := p.publish(dir); err != nil || first.Uploaded != 2 {
		t.Fatalf("%+v, %v", first, err)
	}
	p.Faults().Add(lab.Fault{Method: "GET", Probability: 0.3, Do: lab.Truncate(mib)})
	p.delivers(files)
	p.Faults().Clear()
	if again, err := p.publish(dir); err != nil || !again.Unchanged || again.Uploaded != 0 {
		t.Errorf("published again: %+v, %v", again, err)
	}

	blobs := p.open("p")
	listed, err := blobs.Blobs(t.Context(), "objects/")
	if err != nil {
		t.Fatal(err)
	}
	for _, blob := range listed {
		if strings.Contains(blob.Key, ".") { // a manifest
			continue
		}
		in := &s3.PutObjectInput{Bucket: new(bucket), Key: new("p/" + blob.Key), Body: bytes.NewReader(make([]byte, blob.Size)),
			ChecksumAlgorithm: types.ChecksumAlgorithmSha256}
		if _, err := p.s3().PutObject(t.Context(), in); err != nil {
			t.Fatal(err)
		}
	}
	if mended, err := p.publish(dir); err != nil || mended.Uploaded != 2 {
		t.Errorf("%+v, %v, want both objects replaced", mended, err)
	}
	p.delivers(files)
	p.nothingLeft()
}

// TestPublishLeavesNoParts checks that a failed multipart upload is aborted. Otherwise S3 keeps the parts and bills for them.
func TestPublishLeavesNoParts(t *testing.T) {
	skipIfShort(t)
	p := newPlace(t, plain)
	dir, _ := publication(t)
	p.Faults().Add(hit(second, 0, lab.Deny))
	_, err := p.publish(dir)
	if !errors.Is(err, store.ErrDenied) || !strings.Contains(err.Error(), "s3:PutObject") || !strings.Contains(err.Error(), "part 2") {
		t.Errorf("%v, want denied, the part and the IAM action", err)
	}
	if denied := slices.DeleteFunc(p.Requests(), func(r lab.Request) bool { return r.Fault == "" }); len(denied) != 1 {
		t.Errorf("the denied part was sent %d times", len(denied))
	}
	if listed, err := p.open("p").List(t.Context(), "manifest", 0); err != nil || len(listed) > 0 {
		t.Errorf("%v, %v", listed, err)
	}
	p.nothingLeft()
}
