// Package identity tests the guarantees in docs/explanations/certificates.md and docs/explanations/join.md. It runs the real agent on lab nodes, with real etcd, a real S3
// server, and fakes of STS and EC2.
package identity

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"sync"
	"testing"

	"rekindle/test/lab/identity/clusters"
)

// parallel is the default for -parallel. The tests mostly wait, and the longest should not have to start last.
const parallel = "8"

func TestMain(m *testing.M) {
	flag.Parse()
	code, err := run(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

// shared is the region that all tests use. It starts on first use.
var shared struct {
	once   sync.Once
	dir    string
	region *clusters.Region
	err    error
}

func run(m *testing.M) (code int, err error) {
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == "test.parallel" })
	if !given {
		if err := flag.Set("test.parallel", parallel); err != nil {
			return 0, err
		}
	}
	if shared.dir, err = os.MkdirTemp("", "identity"); err != nil {
		return 0, err
	}
	defer func() {
		if shared.region != nil {
			err = errors.Join(err, shared.region.Close(), shared.region.Err())
		}
		err = errors.Join(err, os.RemoveAll(shared.dir))
	}()
	return m.Run(), nil
}

// cluster returns a new cluster without nodes.
func cluster(t *testing.T, name string) *clusters.Cluster {
	t.Helper()
	if testing.Short() {
		t.Skip("builds and boots nodes")
	}
	shared.once.Do(func() {
		shared.region, shared.err = clusters.Start(context.Background(), shared.dir, os.Getenv("REKINDLE_BINARY"))
	})
	if shared.err != nil {
		t.Fatal(shared.err)
	}
	return shared.region.Cluster(t, name)
}
