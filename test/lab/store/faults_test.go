package store

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"rekindle/agent/store"
	"rekindle/agent/store/storetest"
	lab "rekindle/test/fake/s3"
)

const (
	small = 1000
	large = 9 * mib // two parts
)

var (
	beginning = lab.Fault{Method: "POST", Query: "uploads"}
	second    = lab.Fault{Method: "PUT", Query: "partNumber=2"}
	end       = lab.Fault{Method: "POST", Query: "uploadId"}
	whole     = lab.Fault{Method: "PUT"}
)

// hit returns f with effect do for count requests, or for all if count is 0.
func hit(f lab.Fault, count int, do lab.Effect) lab.Fault {
	f.Count, f.Do = count, do
	return f
}

// TestUploadUnderFaults checks that Upload's result matches the bucket's contents and that no parts are left behind.
func TestUploadUnderFaults(t *testing.T) {
	skipIfShort(t)
	p := newPlace(t, plain)
	t.Cleanup(p.nothingLeft)
	for _, c := range []struct {
		name   string
		size   int64
		faults []lab.Fault
		want   string // substring of the error; "" for success
	}{
		{"at once, answer lost", small, []lab.Fault{hit(whole, 1, lab.Lost)}, ""},
		{"at once, 500 though it was done", small, []lab.Fault{hit(whole, 1, lab.ErrorAfter)}, ""},
		{"at once, refused by nobody", small, []lab.Fault{hit(whole, 1, lab.Refused)}, ""},
		{"at once, 409 and nobody won", small, []lab.Fault{hit(whole, 1, lab.Conflict)}, ""},
		{"at once, denied", small, []lab.Fault{hit(whole, 0, lab.Deny)}, "AccessDenied"},
		{"beginning denied", large, []lab.Fault{hit(beginning, 0, lab.Deny)}, "create multipart upload"},
		{"beginning, 503", large, []lab.Fault{hit(beginning, 1, lab.SlowDown)}, ""},
		{"part cut in the middle", large, []lab.Fault{hit(second, 1, lab.CutAfter(mib/2))}, ""},
		{"part, 503", large, []lab.Fault{hit(second, 1, lab.SlowDown)}, ""},
		{"part, answer lost", large, []lab.Fault{hit(second, 1, lab.Lost)}, ""},
		{"part denied", large, []lab.Fault{hit(second, 0, lab.Deny)}, "part 2"},
		{"end, answer lost", large, []lab.Fault{hit(end, 1, lab.Lost)}, ""},
		{"end, done twice", large, []lab.Fault{hit(end, 1, lab.ErrorAfter)}, ""},
		{"end, 409 and nobody won", large, []lab.Fault{hit(end, 1, lab.Conflict)}, ""},
		{"end, refused by nobody", large, []lab.Fault{hit(end, 1, lab.Refused)}, ""},
		{"end denied", large, []lab.Fault{hit(end, 0, lab.Deny)}, "complete multipart upload"},
		{"part denied, and the way out cut", large, []lab.Fault{hit(second, 0, lab.Deny), hit(lab.Fault{Method: "DELETE"}, 1, lab.Reset)}, "part 2"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel() // most of the time goes to retry backoff
			p := p.under(t)
			prefix := strings.NewReplacer(" ", "-", ",", "").Replace(c.name)
			blobs := p.open(prefix)
			for _, fault := range c.faults {
				fault.Path = "/store/" + prefix + "/*"
				defer p.Faults().Add(fault).Remove()
			}
			blob, err := blobs.Upload(t.Context(), "b", storetest.Noise(1, c.size))
			listed, listing := blobs.Blobs(t.Context(), "")
			switch {
			case listing != nil:
				t.Error(listing)
			case c.want == "" && (err != nil || len(listed) != 1 || listed[0].Version != blob.Version || listed[0].Size != c.size):
				t.Errorf("%+v, error %v; listed %v", blob, err, listed)
			case c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want) || len(listed) > 0 || errors.Is(err, store.ErrConflict)):
				t.Errorf("error %v, want one with %q; listed %v", err, c.want, listed)
			}
			if err == nil {
				p.holds(blobs, "b", 1, c.size)
			}
			p.noUploads(prefix)
		})
	}
}

// TestUploadAgain checks that a second upload to a key is refused and changes nothing, even if a response is lost.
func TestUploadAgain(t *testing.T) {
	skipIfShort(t)
	for name, kind := range map[string]kind{"plain": plain, "versioned": versioned} {
		t.Run(name, func(t *testing.T) {
			p := newPlace(t, kind)
			blobs := p.open("p")
			for key, size := range map[string]int64{"small": small, "large": large} {
				p.upload(blobs, key, 1, size)
				fault := p.Faults().Add(hit(end, 1, lab.Lost))
				if _, err := blobs.Upload(t.Context(), key, storetest.Noise(2, size)); !errors.Is(err, store.ErrConflict) {
					t.Errorf("%s: %v", key, err)
				}
				fault.Remove()
				p.holds(blobs, key, 1, size)
			}
			p.nothingLeft()
		})
	}
}

// TestUploadCancelled checks that an upload cancelled while sending a part or reading its input leaves nothing behind.
func TestUploadCancelled(t *testing.T) {
	p := newPlace(t, plain)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	hanging, stop := io.Pipe()
	defer stop.Close()
	go func() {
		for n := 0; n == 0 && t.Context().Err() == nil; time.Sleep(10 * time.Millisecond) {
			n, _ = p.uploads("")
		}
		time.Sleep(100 * time.Millisecond) // cancel while it sends a part or reads its input
		cancel()
	}()
	if _, err := p.open("p").Upload(ctx, "b", io.MultiReader(storetest.Noise(1, large), hanging)); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	_ = stop.Close()
	if listed, err := p.open("p").Blobs(t.Context(), ""); err != nil || len(listed) > 0 {
		t.Errorf("%v, %v", listed, err)
	}
	p.nothingLeft()
}

// TestUploadStandsStill checks that the upload is aborted when the server accepts a part but does not respond.
func TestUploadStandsStill(t *testing.T) {
	skipIfShort(t)
	p := newPlace(t, plain)
	p.Faults().Add(hit(second, 0, lab.Latency(3*time.Second)))
	_, err := p.open("p", store.WithStallTimeout(time.Second)).Upload(t.Context(), "b", storetest.Noise(1, large))
	if err == nil || !strings.Contains(err.Error(), "no bytes for 1s") {
		t.Error(err)
	}
	time.Sleep(3 * time.Second) // let the server handle the delayed part, which lands after the abort
	p.nothingLeft()
}

// TestOpenIsCut checks that a truncated response is an error, for both full and ranged reads.
func TestOpenIsCut(t *testing.T) {
	p := newPlace(t, plain)
	blobs := p.open("p")
	p.upload(blobs, "b", 1, large)
	p.Faults().Add(lab.Fault{Method: "GET", Path: "/store/p/b", Do: lab.Truncate(mib)})
	for _, span := range [][2]int64{{0, 0}, {mib, 0}, {mib, 3 * mib}} {
		body, err := blobs.Open(t.Context(), "b", span[0], span[1])
		if err != nil {
			t.Fatal(err)
		}
		n, err := io.Copy(io.Discard, body)
		if !errors.Is(err, io.ErrUnexpectedEOF) || n > mib {
			t.Errorf("read %d bytes: %v", n, err)
		}
		_ = body.Close()
	}
	p.nothingLeft()
}
