// Package s3 runs a real S3 server, versitygw, inside the test process: signatures, conditional and ranged reads,
// conditional and multipart writes, bucket policies.
//
// A [Server] keeps its objects in a directory. It accepts the root account and any key that [Options.Identify] knows. A lab supplies its
// instances' role credentials there, so the keys from the metadata service work for both S3 and the other APIs. [Server.Requests] lists
// requests and their callers; [Server.Faults] injects failures.
//
// versitygw has package-level state and changes the working directory, so there is one Server per process at a time,
// and paths that matter must be absolute while it runs.
package s3

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/versity/versitygw/backend/meta"
	"github.com/versity/versitygw/backend/posix"
	"github.com/versity/versitygw/embedgw"
	"github.com/versity/versitygw/s3api"
	"github.com/versity/versitygw/s3api/middlewares"

	"rekindle/test/fake/faults"
)

// startLimit is how long the server may take to listen.
const startLimit = 10 * time.Second

// Options configures a server. Dir and Region are required.
type Options struct {
	Dir     string // holds objects and their metadata; created if missing
	Address string // host:port; default a free port of 127.0.0.1
	Region  string
	Domain  string // optional: BUCKET.DOMAIN names a bucket too
	Root    Key    // defaults to a fixed test key
	Seed    uint64 // seeds probabilistic faults
	// Versions enables support for versioning and Object Lock. Each bucket must still turn them on.
	Versions bool
	// Identify looks up the holder of an access key. By default only root is known.
	Identify func(accessKeyID string) (Identity, bool)
}

// Key is an access key of an account.
type Key struct{ ID, Secret string }

// Server is a running S3 server.
type Server struct {
	options  Options
	iam      *accounts
	recorder recorder
	client   *http.Client // shared by all clients from ClientFor
	origin   string       // the working directory before the server changed it
	stop     context.CancelFunc
	done     chan error
}

// Start starts a server and waits until it accepts connections. Close stops it.
func Start(ctx context.Context, o Options) (*Server, error) {
	if err := o.complete(); err != nil {
		return nil, fmt.Errorf("s3: %w", err)
	}
	origin, err := os.Getwd()
	if err != nil {
		return nil, fmt.Errorf("s3: %w", err)
	}
	objects, metadata := filepath.Join(o.Dir, "objects"), filepath.Join(o.Dir, "metadata")
	if err := errors.Join(os.MkdirAll(objects, 0o755), os.MkdirAll(metadata, 0o755)); err != nil {
		return nil, fmt.Errorf("s3: %w", err)
	}
	// Keep metadata in sidecar files, because some CI file systems lack extended attributes.
	attributes, err := meta.NewSideCar(metadata)
	if err != nil {
		return nil, fmt.Errorf("s3: metadata: %w", err)
	}
	opts := posix.PosixOpts{ForceNoTmpFile: true, CopyObjectThreshold: 5 << 30} // as in S3
	if o.Versions {
		opts.VersioningDir = filepath.Join(o.Dir, "versions")
		if err := os.MkdirAll(opts.VersioningDir, 0o755); err != nil {
			return nil, fmt.Errorf("s3: %w", err)
		}
	}
	backend, err := posix.New(objects, attributes, opts)
	if err != nil {
		return nil, fmt.Errorf("s3: backend: %w", err)
	}
	// The server runs until Close, even if the caller's context ends.
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	s := &Server{options: o, iam: &accounts{identify: o.Identify}, origin: origin, stop: stop, done: make(chan error, 1)}
	s.client = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 16}}
	s.recorder.faults = faults.New[Fault](o.Seed, 3)
	s.recorder.orphan = func(path string) (bool, error) { return orphan(attributes, objects, path) }
	go func() {
		s.done <- embedgw.RunVersityGW(running, backend, &embedgw.Config{
			RootUserAccess:    o.Root.ID,
			RootUserSecret:    o.Root.Secret,
			Region:            o.Region,
			Ports:             []string{o.Address},
			IAMService:        s.iam,
			MaxConnections:    4096,
			MaxRequests:       4096,
			MultipartMaxParts: 10000,
			KeepAlive:         true,
			Quiet:             true,
			S3Options:         append(o.hostStyle(), s3api.WithMiddleware("/", s.recorder.handle)),
		})
	}()
	if err := s.await(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("s3: %s: %w", o.Address, err), s.Close())
	}
	return s, nil
}

// hostStyle moves a request's bucket from its host into its path, before the recorder sees it.
func (o *Options) hostStyle() []s3api.Option {
	if o.Domain == "" {
		return nil
	}
	return []s3api.Option{s3api.WithMiddleware("/", middlewares.HostStyleParser(o.Domain))}
}

// orphan removes the metadata of an object that does not exist. It leaves bucket metadata alone.
func orphan(attributes meta.SideCar, objects, path string) (removed bool, err error) {
	bucket, key, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	if key == "" {
		return false, nil
	}
	if _, err := os.Stat(filepath.Join(objects, bucket, key)); !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	names, err := attributes.ListAttributes(bucket, key)
	if err != nil || len(names) == 0 {
		return false, err
	}
	return true, attributes.DeleteAttributes(bucket, key)
}

func (o *Options) complete() error {
	if o.Dir == "" || o.Region == "" {
		return errors.New("Options.Dir and Options.Region are required")
	}
	if !filepath.IsAbs(o.Dir) {
		return fmt.Errorf("Options.Dir %q: not absolute", o.Dir)
	}
	if o.Root == (Key{}) {
		o.Root = Key{ID: "AKIALABROOT000000001", Secret: "the-root-account-of-the-lab-store"}
	}
	if o.Identify == nil {
		o.Identify = func(string) (Identity, bool) { return Identity{}, false }
	}
	if o.Address != "" {
		return nil
	}
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	o.Address = free.Addr().String()
	return free.Close()
}

// await returns once the address accepts connections, or the server has failed.
func (s *Server) await(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	for {
		conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", s.options.Address)
		if err == nil {
			return conn.Close()
		}
		select {
		case failed := <-s.done:
			s.done <- nil // for Close
			return failed
		case <-ctx.Done():
			return fmt.Errorf("no answer: %w", err)
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// Close stops the server and restores the working directory. The objects are kept.
func (s *Server) Close() error {
	s.client.CloseIdleConnections() // the gateway waits ten seconds for connections that never sent a request
	s.stop()
	return errors.Join(<-s.done, os.Chdir(s.origin))
}

// URL is the endpoint, for path-style requests.
func (s *Server) URL() string { return "http://" + s.options.Address }

// Root is the key of the root account.
func (s *Server) Root() Key { return s.options.Root }

// Faults returns the server's faults, which can be changed while clients are connected.
func (s *Server) Faults() *Faults { return s.recorder.faults }

// Requests returns the requests so far, in order of completion.
func (s *Server) Requests() []Request { return s.recorder.list() }

// ResetRequests forgets the requests so far.
func (s *Server) ResetRequests() { s.recorder.reset() }
