package mirror

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"rekindle/agent/store"
	"rekindle/internal/sleep"
	"rekindle/internal/stall"
)

// Timeouts and retries for downloads.
const (
	stallTimeout = time.Minute // how long a server may send nothing; a lower value breaks slow mirrors that fetch the file first
	maxFailures  = 5           // consecutive failures without progress, each after the transport's own retries; about a minute with backoff
	firstPause   = time.Second
	maxPause     = 30 * time.Second
)

// download is a remote file, identified by its SHA-256.
type download struct {
	sum  string // in hex
	size int64  // in bytes; -1 if it is not known
	url  string
	do   func(*http.Request) (*http.Response, error)
}

// errChecksum means that a complete download has the wrong checksum.
var errChecksum = errors.New("wrong checksum")

// permanent is an error that a retry cannot fix.
type permanent struct{ error }

func (p permanent) Unwrap() error { return p.error }

// saveTo downloads into the named file, resuming a partial download from an earlier run. report is called with the number of new bytes,
// which is negative when the download starts over.
func (d download) saveTo(ctx context.Context, name string, report func(int64)) (err error) {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	p := &part{file: f, hash: sha256.New(), report: report}
	n, err := io.Copy(p.hash, f)
	if err != nil {
		return err
	}
	p.advance(n)
	for failures, mismatches := 0, 0; ; {
		before := p.size
		err := d.resume(ctx, p)
		switch {
		case err == nil:
			return f.Sync()
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.As(err, new(permanent)):
			return err
		case errors.Is(err, errChecksum):
			if mismatches++; mismatches > 1 {
				return err
			}
			if err := p.restart(); err != nil { // some servers return wrong ranges
				return err
			}
		case p.size > before:
			failures = 0
		}
		failures++
		retry := sleep.Retry{First: firstPause, Last: maxPause, Attempts: maxFailures + 1}
		if err := retry.After(ctx, failures, err); err != nil {
			return err
		}
	}
}

// resume requests the bytes that p is missing.
func (d download) resume(ctx context.Context, p *part) error {
	if d.size >= 0 && p.size >= d.size {
		return d.check(p)
	}
	ctx, timer := stall.Start(ctx, stallTimeout, errors.New("the download stalled"))
	defer timer.Stop()
	timer.Pause() // the client has its own timeouts until the response begins
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, d.url, nil)
	if err != nil {
		return permanent{err}
	}
	request.Header.Set("Accept-Encoding", "identity") // checksums are of the file as it was published
	if p.size > 0 {
		request.Header.Set("Range", store.Range{Offset: p.size}.Header())
	}
	response, err := d.do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	contentRange := strings.TrimPrefix(response.Header.Get("Content-Range"), "bytes ")
	switch resuming := p.size > 0; {
	case response.StatusCode == http.StatusPartialContent && resuming && strings.HasPrefix(contentRange, fmt.Sprintf("%d-", p.size)):
	case response.StatusCode == http.StatusOK:
		err = p.restart()
	case resuming && response.StatusCode < http.StatusInternalServerError && response.StatusCode != http.StatusTooManyRequests:
		// Registries have been seen to answer a range request for an existing file with 400 (kubernetes/registry.k8s.io#333).
		return errors.Join(fmt.Errorf("%w; restarting the download", statusError(response)), p.restart())
	case response.StatusCode >= http.StatusInternalServerError || response.StatusCode == http.StatusTooManyRequests:
		return statusError(response)
	default:
		return permanent{statusError(response)}
	}
	if err != nil {
		return permanent{err}
	}
	timer.Reset()
	if _, err := io.CopyBuffer(p, store.Watch(response.Body, timer), make([]byte, 256<<10)); err != nil {
		if cause := context.Cause(ctx); cause != nil {
			err = cause
		}
		return fmt.Errorf("%s: %w", d.url, err)
	}
	return d.check(p)
}

// check verifies the checksum of a finished download.
func (d download) check(p *part) error {
	if got := fmt.Sprintf("%x", p.hash.Sum(nil)); got != d.sum {
		return fmt.Errorf("%s: %w: %s instead of %s", d.url, errChecksum, got, d.sum)
	}
	return nil
}

// part is a partially downloaded file with its running hash.
type part struct {
	file   *os.File
	hash   hash.Hash
	size   int64
	report func(int64)
}

// Write appends data to the file. Its errors are permanent.
func (p *part) Write(data []byte) (int, error) {
	if _, err := p.file.Write(data); err != nil {
		return 0, permanent{err}
	}
	p.advance(int64(len(data)))
	return p.hash.Write(data)
}

func (p *part) advance(n int64) {
	p.size += n
	p.report(n)
}

func (p *part) restart() error {
	p.advance(-p.size)
	p.hash.Reset()
	_, err := p.file.Seek(0, io.SeekStart)
	return errors.Join(err, p.file.Truncate(0))
}
