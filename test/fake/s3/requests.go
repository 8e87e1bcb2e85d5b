package s3

import (
	"bytes"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gofiber/fiber/v3"
)

// Request is one request that reached the server, refused ones included.
type Request struct {
	Time        time.Time
	Method      string
	Path        string // /bucket/key, escaped
	Query       string
	Range       string // the header of a ranged read
	IfMatch     string // the headers of a conditional write
	IfNoneMatch string
	Encryption  string // x-amz-server-side-encryption of a write: "aws:kms". The server accepts it but does not encrypt.
	KMSKey      string // the requested KMS key
	AccessKeyID string // empty: unsigned
	UserAgent   string
	Status      int    // 0: the connection was closed without an answer
	NoBucket    bool   // the answer is NoSuchBucket
	Bytes       int64  // size of the response body
	Fault       string // name of the injected effect
}

// recorder is middleware that records requests and injects faults.
type recorder struct {
	onlyCreated sync.Map // the beginnings of the paths to which a write needs If-None-Match
	faults      *Faults
	// orphan removes the metadata of /bucket/key if there is no such object.
	orphan func(path string) (removed bool, err error)
	paths  sync.Map // path -> *sync.RWMutex
	keys   encryptions

	mu  sync.Mutex
	all []Request
}

// serve passes a request to the gateway under a per-object lock. The gateway keeps ETags in separate files, so unlike S3 it could return
// the old body with the new ETag. The reader could then overwrite data it never saw. Upload parts are not objects yet and need no lock.
func (r *recorder) serve(c fiber.Ctx) error {
	if c.Query("partNumber") != "" {
		return c.Next()
	}
	for prefix := range r.onlyCreated.Range {
		if c.Method() == http.MethodPut && strings.HasPrefix(c.Path(), prefix.(string)) && c.Get("If-None-Match") == "" {
			return Deny.refuse(c)
		}
	}

	held, _ := r.paths.LoadOrStore(strings.Clone(c.Path()), new(sync.RWMutex))
	path := held.(*sync.RWMutex)
	if method := c.Method(); method == http.MethodGet || method == http.MethodHead {
		path.RLock()
		defer path.RUnlock()
	} else {
		path.Lock()
		defer path.Unlock()
	}
	if err := c.Next(); err != nil || c.Method() != http.MethodPut || c.Response().StatusCode() < http.StatusMultipleChoices {
		return err
	}
	return r.tidy(c)
}

// tidy cleans up after a write that failed halfway. The gateway can remove a directory emptied by a delete while another write is creating
// an object in it. That leaves an ETag without an object, and every later If-None-Match would fail. The writer gets SlowDown and retries.
func (r *recorder) tidy(c fiber.Ctx) error {
	path, err := url.PathUnescape(c.Path())
	if err != nil {
		return err
	}
	removed, err := r.orphan(path)
	if err != nil || !removed && !bytes.Contains(c.Response().Body(), []byte("ExistingObjectIsDirectory")) {
		return err
	}
	return SlowDown.refuse(c)
}

// handle serves a request and then records it. It clones strings because fiber reuses their memory.
func (r *recorder) handle(c fiber.Ctx) error {
	header := func(name string) string { return strings.Clone(c.Get(name)) }
	q := Request{
		Time:        time.Now(),
		Method:      strings.Clone(c.Method()),
		Path:        strings.Clone(c.Path()),
		Query:       string(c.Request().URI().QueryString()),
		Range:       header("Range"),
		IfMatch:     header("If-Match"),
		IfNoneMatch: header("If-None-Match"),
		Encryption:  header("X-Amz-Server-Side-Encryption"),
		KMSKey:      header("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id"),
		UserAgent:   header("User-Agent"),
		AccessKeyID: accessKey(c.Get("Authorization"), c.Query("X-Amz-Credential")),
	}
	fault := r.faults.First(q.concernedBy).Do
	q.Fault = fault.name
	err := fault.act(c, r.serve)
	r.keys.answer(c, q)
	if !fault.lost {
		q.Status = c.Response().StatusCode()
		q.NoBucket = q.Status == http.StatusNotFound && bytes.Contains(c.Response().Body(), []byte("<Code>NoSuchBucket</Code>"))
		q.Bytes = max(0, int64(c.Response().Header.ContentLength()))
	}
	r.mu.Lock()
	r.all = append(r.all, q)
	r.mu.Unlock()
	if fault.lost { // drop only after recording, because the client continues immediately
		return errors.Join(err, c.Drop())
	}
	return err
}

// accessKey extracts the key ID from "AWS4-HMAC-SHA256 Credential=KEY/date/region/s3/aws4_request, ..." or from the query's credential.
func accessKey(authorization, credential string) string {
	if _, rest, ok := strings.Cut(authorization, "Credential="); ok {
		credential = rest
	}
	key, _, _ := strings.Cut(credential, "/")
	return strings.Clone(key)
}

func (r *recorder) list() []Request {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.all)
}

func (r *recorder) reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.all = nil
}
