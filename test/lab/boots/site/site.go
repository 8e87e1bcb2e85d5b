// Package site provides a region in which the test itself starts and kills agents. It combines the test/fake/cloud APIs with a bucket on a real
// S3 server, behind a [Link] that can be cut. A launched [Machine] has a disk and an address, but serves no metadata and runs nothing
// until the test says so. (Package lab/region, in contrast, boots every launched instance.)
package site

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"sync"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"rekindle/test/fake/cloud"
	"rekindle/test/fake/s3"
	"rekindle/test/tools/rights"
)

// Role is the instance profile of the machines: it may use the site's bucket, unless a test says otherwise.
const Role = "rekindle-node"

// Every machine has its own address in 127.0.0.0/8, so a site can use fixed ports, as real nodes do.
const (
	apiPort  = 4566
	imdsPort = 1338 // 80 needs root
)

// Options configures a site. Region, Dir and Programs are required.
type Options struct {
	Region   string
	Dir      string // absolute; holds the machines' disks
	Programs Programs
	Stores   *Stores // nil: no S3
}

// Site is one test's region. Close stops everything in it.
type Site struct {
	Cloud  *cloud.Cloud
	API    *cloud.Server
	Bucket string       // unique to this site; empty without S3
	S3     *Link        // proxy in front of the S3 server; nil without S3
	Audit  rights.Audit // must be told about anything published other than through Site's methods

	options Options

	mu       sync.Mutex
	machines []*Machine
}

// Open returns an empty region with an empty bucket.
func Open(ctx context.Context, o Options) (_ *Site, err error) {
	if o.Region == "" || !filepath.IsAbs(o.Dir) {
		return nil, errors.New("site: Options.Region and Dir (absolute) are required")
	}
	network, listener, err := claim(ctx)
	if err != nil {
		return nil, err
	}
	s := &Site{options: o}
	base := network.Addr().As4()
	base[2] = 16 // skip the first addresses: AWS reserves them, and the API listens there
	s.Cloud = cloud.New(cloud.Options{Region: o.Region, VPCCIDR: network, Subnets: []cloud.Subnet{
		{Zone: o.Region + "a", CIDR: netip.PrefixFrom(netip.AddrFrom4(base), 20)},
	}})
	s.API = cloud.ServeOn(context.WithoutCancel(ctx), listener, s.Cloud.Handler())
	if o.Stores == nil {
		return s, nil
	}
	if s.Bucket, err = o.Stores.open(ctx, s.Cloud); err == nil {
		s.S3, err = NewLink(ctx, o.Stores.Address())
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// claim finds a /16 that no other test on this host uses. Listening on its API port acts as the lock.
func claim(ctx context.Context) (netip.Prefix, net.Listener, error) {
	var last error
	for second := byte(16); second < 60; second++ {
		address := netip.AddrFrom4([4]byte{127, second, 0, 1})
		l, err := new(net.ListenConfig).Listen(ctx, "tcp", netip.AddrPortFrom(address, apiPort).String())
		if err == nil {
			return netip.PrefixFrom(netip.AddrFrom4([4]byte{127, second, 0, 0}), 16), l, nil
		}
		last = err
	}
	return netip.Prefix{}, nil, fmt.Errorf("site: no free network in 127.0.0.0/8: %w", last)
}

// Close stops the site's machines and servers but keeps the disks. It fails if an agent made a request its IAM policy would deny.
func (s *Site) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var errs []error
	roots := map[string]string{}
	for _, m := range s.machines {
		errs, roots[m.ID] = append(errs, m.Destroy(), m.hideMetadata()), m.Root
	}
	var stored []s3.Request
	if s.S3 != nil {
		errs, stored = append(errs, s.S3.Close()), s.Requests()
	}
	return errors.Join(append(errs, s.Audit.Check(s.Cloud, stored, roots), s.API.Close())...)
}

// Store returns the URL of the store in the site's bucket.
func (s *Site) Store() string { return "s3://" + s.Bucket + "/store" }

// Endpoint returns the S3 endpoint the machines use.
func (s *Site) Endpoint() string { return "http://" + s.S3.Address() }

// Publisher returns the environment of an operator with admin credentials.
func (s *Site) Publisher() []string {
	admin := s.Cloud.AdminCredentials()
	return []string{
		"AWS_ACCESS_KEY_ID=" + admin.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + admin.SecretAccessKey,
		"AWS_EC2_METADATA_DISABLED=true", "AWS_REGION=" + s.options.Region, "PATH=" + os.Getenv("PATH"), Quick,
	}
}

// Publish runs `rekindle publish` directly against the S3 server, so it works while the link is cut.
func (s *Site) Publish(ctx context.Context, dir, store string, flags ...string) (said string, err error) {
	s.Audit.Published(dir)
	args := append([]string{"publish", dir, store, "--endpoint", s.options.Stores.URL(), "--path-style"}, flags...)
	cmd := exec.CommandContext(ctx, s.options.Programs.Rekindle, args...)
	cmd.Env = s.Publisher()
	out, err := cmd.CombinedOutput()
	if err != nil {
		return string(out), fmt.Errorf("rekindle publish: %w\n%s", err, out)
	}
	return string(out), nil
}

// Read reads an object from the store as its administrator.
func (s *Site) Read(ctx context.Context, path string) ([]byte, error) {
	key := "store/" + path
	out, err := s.options.Stores.Client().GetObject(ctx, &awss3.GetObjectInput{Bucket: &s.Bucket, Key: &key})
	if err != nil {
		return nil, fmt.Errorf("store: %s: %w", path, err)
	}
	defer out.Body.Close()
	return io.ReadAll(out.Body)
}

// Write puts an object into the store as its administrator.
func (s *Site) Write(ctx context.Context, path string, data []byte) error {
	s.Audit.Wrote(path, data)
	key := "store/" + path
	_, err := s.options.Stores.Client().PutObject(ctx, &awss3.PutObjectInput{Bucket: &s.Bucket, Key: &key, Body: bytes.NewReader(data)})
	if err != nil {
		return fmt.Errorf("store: %s: %w", path, err)
	}
	return nil
}

// Allow replaces the bucket policy with one that grants machines the given actions. With no actions, everything is denied.
func (s *Site) Allow(ctx context.Context, actions ...string) error {
	return s.options.Stores.allow(ctx, s.Cloud, s.Bucket, actions)
}

// Requests returns the requests the S3 server received for this site's bucket.
func (s *Site) Requests() []s3.Request { return s.options.Stores.requests(s.Bucket) }
